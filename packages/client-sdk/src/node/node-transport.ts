/**
 * The transport for Node: an HTTP or HTTPS request asks for the upgrade, and then frames travel over the raw socket.
 */
import { type ClientRequest, request } from 'node:http';
import { request as requestEncrypted } from 'node:https';
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { SecureContextOptions } from 'node:tls';
import { FramePool, Outbox } from '@kv/wire';
import { type Link, type LinkHandlers, splitAddress, type TlsOptions, type Transport } from '../core/index.ts';
import { describeAnswer, describeFailure } from './link-failure.ts';
import { setImmediate, setTimeout } from './real-time.ts';

const keepAliveMs = 15_000;
/** How long a node may take to end its side of a connection. While a socket is open, the process does not exit. */
const lingerMs = 1000;

const framePool = new FramePool();

export const nodeTransport: Transport = {
  open: (address, handlers, tls) => new NodeLink(address, handlers, tls),
};

class NodeLink implements Link {
  readonly framePool: FramePool = framePool;
  readonly #handlers: LinkHandlers;
  readonly #isEncrypted: boolean;
  #upgrade: ClientRequest | undefined;
  #socket: Duplex | undefined;
  #outbox: Outbox | undefined;
  #closed = false;

  constructor(address: string, handlers: LinkHandlers, tls: (() => TlsOptions) | undefined) {
    this.#handlers = handlers;
    this.#isEncrypted = tls !== undefined;
    try {
      this.#upgrade = this.#ask(address, tls?.());
    } catch (error) {
      // The certificates cannot be read, or do not match the key.
      setImmediate(() => this.#fail(error as Error));
    }
  }

  #ask(address: string, tls: TlsOptions | undefined): ClientRequest {
    const options = {
      ...splitAddress(address),
      agent: false,
      headers: { connection: 'Upgrade', upgrade: 'kv/1' },
    };
    const upgrade = tls === undefined ? request(options) : requestEncrypted({ ...options, ...secretsOf(tls) });
    upgrade.on('upgrade', (_response, socket, head) => this.#open(socket, head));
    upgrade.on('response', (response) => {
      upgrade.destroy();
      this.#lose(describeAnswer(response.statusCode, this.#isEncrypted));
    });
    upgrade.on('error', (error) => this.#fail(error));
    upgrade.end();
    return upgrade;
  }

  /** All frames of one turn of the event loop leave in one write. With `atOnce` they leave now. */
  send(frame: Uint8Array, atOnce = false): void {
    if (this.#closed) return;
    this.#outbox?.send(frame);
    if (atOnce) this.#outbox?.flush();
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    if (this.#socket === undefined) this.#upgrade?.destroy();
    else this.#end();
  }

  #end(): void {
    this.#outbox?.flush();
    this.#socket?.end();
    setTimeout(() => this.#socket?.destroy(), lingerMs).unref();
  }

  #open(socket: Duplex, head: Buffer): void {
    if (this.#closed) {
      socket.destroy();
      return;
    }
    this.#socket = socket;
    this.#outbox = new Outbox(socket, setImmediate, framePool);
    if (socket instanceof Socket) socket.setNoDelay(true).setKeepAlive(true, keepAliveMs);
    if (head.length > 0) socket.unshift(head);
    socket.on('data', (chunk: Buffer) => {
      if (!this.#closed) this.#handlers.received(chunk);
    });
    socket.on('error', (error) => this.#fail(error));
    socket.on('end', () => this.#end());
    socket.on('close', () => this.#lose('the node closed the connection'));
    this.#handlers.opened();
  }

  #fail(error: Error): void {
    this.#lose(describeFailure(error, this.#isEncrypted));
  }

  #lose(reason: string): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#socket?.destroy();
    this.#handlers.closed(reason);
  }
}

/** Renames the options for `node:tls`. */
function secretsOf({ ca, certificate, key }: TlsOptions): SecureContextOptions {
  const toBuffer = (pem: string | Uint8Array | undefined): Buffer | undefined =>
    pem === undefined ? undefined : Buffer.from(pem);
  return { ca: toBuffer(ca), cert: toBuffer(certificate), key: toBuffer(key) };
}
