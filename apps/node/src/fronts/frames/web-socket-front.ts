/**
 * Frames over WebSocket, for clients in browsers and edge runtimes. A browser hides a failed handshake from its page. So the node
 * completes the handshake even if it refuses the client, and gives the reason in an `error` frame.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { Hello } from '@kv/wire';
import { maxWebSocketMessageBytes, webSocketPath } from '@kv/wire/internal';
import type { WebSocketServer } from 'ws';
import { Problem } from '../../base/problem-details.ts';
import { writeProblem } from '../../network/upgrade.ts';
import { judgeWebSocket, type PageRules } from '../http/foreign-pages.ts';
import { refusalOf } from '../http/refusals.ts';
import type { FrameServer } from './frame-server.ts';
import { WebSocketStream } from './web-socket-stream.ts';

export interface WebSocketFrontDependencies extends PageRules {
  readonly frames: Pick<FrameServer, 'take' | 'turnAway'>;
}

/** The maximum number of fragments per message. Even a one-byte fragment keeps its whole read buffer of up to 64 KiB in memory. */
const maxFragments = 64;

export class WebSocketFront {
  readonly #dependencies: WebSocketFrontDependencies;
  /** The library is loaded when the first WebSocket arrives, because most nodes never get one. */
  #server: Promise<WebSocketServer> | undefined;

  constructor(dependencies: WebSocketFrontDependencies) {
    this.#dependencies = dependencies;
  }

  /** Takes over a connection that asked for a WebSocket. */
  upgrade(incoming: IncomingMessage, socket: Duplex, head: Buffer): void {
    socket.on('error', () => undefined);
    // Node has dropped the headers beyond its limit, and `Origin` may be among them.
    const refusal = refusalOf(incoming);
    if (refusal !== undefined) return writeProblem(socket, refusal);
    (this.#server ??= loadServer()).then(
      (server) =>
        server.handleUpgrade(incoming, socket, head, (webSocket) =>
          this.#opened(incoming, socket, new WebSocketStream(webSocket, socket)),
        ),
      (cause: unknown) => {
        this.#server = undefined;
        this.#dependencies.frames.turnAway(socket, new Error(`the package ws cannot be loaded: ${String(cause)}`));
      },
    );
  }

  #opened(incoming: IncomingMessage, socket: Duplex, stream: Duplex): void {
    const { frames } = this.#dependencies;
    const verdict = judgeWebSocket(incoming.headers, this.#dependencies);
    if (verdict instanceof Problem) return frames.turnAway(stream, verdict);
    // Match the whole path. Otherwise a client could get full access through a proxy that allows only some paths.
    if (incoming.url?.split('?')[0] !== webSocketPath) {
      const detail = `a node accepts WebSockets only at ${webSocketPath}: a proxy must remove its prefix from the path`;
      return frames.turnAway(stream, new Problem('NOT_FOUND', detail));
    }
    frames.take(socket, stream, (hello) => checkHello(hello, verdict === 'needs-token'));
  }
}

/** @throws Problem */
function checkHello({ role, authentication }: Hello, needsToken: boolean): void {
  if (role !== 'client') throw new Problem('FORBIDDEN', 'only clients connect over WebSocket');
  if (needsToken && authentication.length === 0) {
    throw new Problem('UNAUTHENTICATED', 'a web page needs a token, unless --cors names its origin');
  }
}

async function loadServer(): Promise<WebSocketServer> {
  const { WebSocketServer } = await import('ws');
  const limits = { maxPayload: maxWebSocketMessageBytes, maxFragments };
  const options = { noServer: true, clientTracking: false, autoPong: false, ...limits };
  return new WebSocketServer(options).on('wsClientError', ({ message }, socket) =>
    writeProblem(socket, new Problem('INVALID_TARGET', `invalid WebSocket handshake: ${message}`)),
  );
}
