/** A WebSocket as a stream of bytes, with back-pressure in both directions. */
import { Duplex } from 'node:stream';
import { webSocketMessages } from '@kv/wire/internal';
import type { WebSocket } from 'ws';

/** Proxies close connections that are silent, many of them after a minute. */
const pingEveryMs = 25_000;
/** A close code of RFC 6455. */
const unsupportedData = 1003;

export class WebSocketStream extends Duplex {
  readonly #webSocket: WebSocket;
  readonly #socket: Duplex;
  readonly #pings: NodeJS.Timeout;

  /** @param webSocket must not answer pings itself @param socket the socket that carries the WebSocket */
  constructor(webSocket: WebSocket, socket: Duplex) {
    super();
    this.#webSocket = webSocket;
    this.#socket = socket;
    // Without this check, a client that pings and never reads would fill the memory with pongs.
    const isReading = (): boolean => webSocket.bufferedAmount === 0;
    this.#pings = setInterval(() => isReading() && webSocket.ping(), pingEveryMs).unref();
    webSocket.on('ping', (data) => isReading() && webSocket.pong(data));
    webSocket.on('message', (data, isBinary) => {
      if (!isBinary) {
        webSocket.close(unsupportedData, 'frames must be sent as binary messages');
        this.destroy(new Error('the client sent a text message'));
      } else if (!this.push(data)) webSocket.pause();
    });
    webSocket.on('error', (error) => this.destroy(error));
    webSocket.on('close', () => this.destroy());
  }

  override _read(): void {
    this.#webSocket.resume();
  }

  override _writev(chunks: { chunk: Buffer }[], written: () => void): void {
    const messages = chunks.flatMap(({ chunk }) => webSocketMessages(chunk));
    const last = messages.pop();
    if (last === undefined) return written();
    this.#socket.cork();
    for (const message of messages) this.#webSocket.send(message);
    // A failure closes the WebSocket, and so this stream.
    this.#webSocket.send(last, () => written());
    this.#socket.uncork();
  }

  override _final(ended: () => void): void {
    this.#webSocket.close(1000);
    ended();
  }

  override _destroy(error: Error | null, destroyed: (error: Error | null) => void): void {
    clearInterval(this.#pings);
    this.#webSocket.terminate();
    destroyed(error);
  }
}
