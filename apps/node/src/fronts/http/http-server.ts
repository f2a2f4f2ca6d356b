/**
 * Node's HTTP server around the application, and its limits. One port serves HTTP and, by upgrade, frames.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { getRequestListener, type HttpBindings } from '@hono/node-server';
import type { Log } from '@kv/cluster-node';
import { Problem } from '../../base/problem-details.ts';
import { type ConnectionRoom, endlessRoom } from '../../network/connection-limiter.ts';
import { OfferingMessage } from '../../network/upgrade.ts';
import type { ServerTls } from '../../security/gate.ts';
import { asProblem, type HttpApp } from './app.ts';
import type { Shortcut } from './keys/key-shortcut.ts';
import { mostHeaders, refusalOf, refuseTunnel, refuseUnreadable } from './refusals.ts';
import { discardRest } from './request/body.ts';
import { holdBack } from './request/expectations.ts';
import { onceEnded, whileHandled } from './request/request-end.ts';
import { stallWatch } from './stalled-answers.ts';
import { createTlsServer } from './tls-server.ts';

export interface HttpServerDependencies {
  readonly app: HttpApp;
  readonly log: Log;
  /** Hears of connections that shall be connections of frames. */
  readonly upgrade: (socket: Duplex, head: Buffer) => void;
  readonly limits?: Partial<HttpLimits>;
  /** Limits the number of connections. Default: no limit. */
  readonly room?: Pick<ConnectionRoom, 'admit' | 'replace' | 'begin' | 'end' | 'countClosing'>;
  /** The server then speaks TLS only. Default: plain HTTP. */
  readonly tls?: ServerTls | undefined;
}

/** Times are in milliseconds. */
export interface HttpLimits {
  /** How long the TLS handshake may take. */
  readonly handshakeTimeout: number;
  /** How long request line and headers may take to arrive. Then the connection of a slow client is closed. */
  readonly headersTimeout: number;
  /** How long a whole request may take to arrive. */
  readonly requestTimeout: number;
  /**
   * How long a connection may stand still in the midst of a request or its answer: longer than any request may take. A client that
   * does not read its answer must not keep for ever what it holds of the request budget. If it has read some of it, up to half as long
   * again may pass.
   */
  readonly stallTimeout: number;
  /** How often Node.js checks `headersTimeout` and `requestTimeout`. */
  readonly connectionsCheckingInterval: number;
  /** How long an idle connection is kept: longer than clients keep it, so that it is they who close it. */
  readonly keepAliveTimeout: number;
  /** Bytes of request line and headers: a key of 4096 escaped bytes fits, and is refused for what is wrong with it. */
  readonly maxHeaderSize: number;
}

const defaultLimits: HttpLimits = {
  handshakeTimeout: 5000,
  headersTimeout: 10_000,
  requestTimeout: 30_000,
  stallTimeout: 120_000,
  connectionsCheckingInterval: 1000,
  keepAliveTimeout: 65_000,
  maxHeaderSize: 64 * 1024,
};

export class HttpServer {
  readonly server: Server;
  readonly #answer: (incoming: IncomingMessage, outgoing: ServerResponse) => Promise<void>;
  readonly #shortcut: Shortcut | undefined;
  readonly #room: Pick<ConnectionRoom, 'begin' | 'end'>;
  readonly #endIfStalled: (socket: Socket) => void;
  #requests = 0;

  constructor({ app, log, upgrade, limits, room = endlessRoom, tls }: HttpServerDependencies) {
    this.#room = room;
    this.#shortcut = app.shortcut;
    const fetch = async (request: Request, env: HttpBindings) =>
      refusalOf(env.incoming)?.toResponse() ?? app.fetch(request, env);
    this.#answer = getRequestListener(
      (request, env) => whileHandled(env as HttpBindings, fetch(request, env as HttpBindings)),
      {
        hostname: 'localhost',
        autoCleanupIncoming: false,
        errorHandler: (error) => asProblem(unreadable(error), log).toResponse(),
      },
    );
    const { stallTimeout, ...others } = { ...defaultLimits, ...limits };
    const options = { ...others, noDelay: true, requireHostHeader: false, IncomingMessage: OfferingMessage };
    if (tls === undefined) {
      this.server = createServer(options);
      this.server.on('connection', (socket) => room.admit(socket));
    } else {
      this.server = createTlsServer(options, tls, room);
    }
    const lookMs = stallTimeout / 2;
    this.#endIfStalled = stallWatch(lookMs);
    this.server.setTimeout(lookMs);
    // One more than there may be: Node drops what is beyond without a word.
    this.server.maxHeadersCount = mostHeaders + 1;
    this.server.on('request', (incoming, outgoing) => this.#serve(incoming, outgoing));
    this.server.on('checkContinue', (incoming, outgoing) => {
      holdBack(incoming, outgoing);
      this.#serve(incoming, outgoing);
    });
    this.server.on('checkExpectation', (incoming, outgoing) => this.#serve(incoming, outgoing));
    this.server.on('upgrade', (incoming, socket, head) => {
      incoming.socket.setTimeout(0);
      upgrade(socket, head);
    });
    this.server.on('connect', refuseTunnel);
    this.server.on('clientError', (error: NodeJS.ErrnoException, socket) => {
      if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT') room.countClosing('slow-request');
      refuseUnreadable(error, socket);
    });
  }

  /** Requests under way. */
  get requests(): number {
    return this.#requests;
  }

  #serve(incoming: IncomingMessage, outgoing: ServerResponse): void {
    const { socket } = incoming;
    this.#requests += 1;
    this.#room.begin(socket);
    const env = { incoming, outgoing };
    onceEnded(env, () => {
      this.#requests -= 1;
      this.#room.end(socket);
    });
    outgoing.on('timeout', this.#endIfStalled).on('finish', () => discardRest(incoming));
    const handled = refusalOf(incoming) === undefined ? this.#shortcut?.(env) : undefined;
    if (handled !== undefined) void whileHandled(env, handled);
    // Of the server as a whole: there is nothing to say of it but that it answers.
    else if (incoming.method === 'OPTIONS' && incoming.url === '*') outgoing.writeHead(204).end();
    else void this.#answer(incoming, outgoing);
  }
}

/** What Hono's adapter refuses before it makes a request of it: a target or a host that cannot be read. */
function unreadable(error: unknown): unknown {
  if (!(error instanceof Error) || error.name !== 'RequestError') return error;
  return new Problem('INVALID_TARGET', `the request cannot be read: ${error.message}`, { cause: error });
}
