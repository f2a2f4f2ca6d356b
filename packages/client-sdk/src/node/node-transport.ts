/**
 * The transport for Node, Bun and Deno: an HTTP request asks for the upgrade, and then frames travel over the same socket. It writes
 * this request itself, because the `node:http` of Bun 1.3 cannot upgrade.
 */
import { connect, isIP, type OnReadOpts, Socket } from 'node:net';
import { checkServerIdentity, connect as connectEncrypted, type SecureContextOptions } from 'node:tls';
import { FramePool, Outbox } from '@kv/wire';
import type { Link, LinkHandlers, TlsOptions, Transport } from '../core/index.ts';
import { splitAddress } from '../core/transport/target.ts';
import { dial } from './dial.ts';
import { dnsCache, lookupWith } from './dns-cache.ts';
import { memoryForFrame, readBuffer, releaseFrame } from './incoming-memory.ts';
import { describeAnswer, describeFailure, describeHangUp } from './link-failure.ts';
import { setImmediate, setTimeout } from './real-time.ts';
import { isNode } from './runtime.ts';

const keepAliveMs = 15_000;
/**
 * How long a node may take to end its side of a connection. The socket is then destroyed, because an open socket keeps the process from
 * exiting.
 */
const lingerMs = 1000;

/** The size limit for the status line and headers of the upgrade response. */
const maxHeadBytes = 16 * 1024;

const framePool = new FramePool();

export const nodeTransport: Transport = {
  open: (address, handlers, tls) => new NodeLink(address, handlers, tls),
  resolve(address) {
    const { host } = splitAddress(address);
    return isIP(host) === 0 ? dnsCache.resolve(host).catch(() => undefined) : undefined;
  },
  refresh: (address, withinMs) => dnsCache.refresh(splitAddress(address).host, withinMs),
  release: releaseFrame,
};

class NodeLink implements Link {
  readonly framePool: FramePool = framePool;
  readonly memoryFor: Link['memoryFor'] = memoryForFrame;
  isResolving = false;
  readonly #handlers: LinkHandlers;
  readonly #isEncrypted: boolean;
  #socket: Socket | undefined;
  #cancelDial: (() => void) | undefined;
  /** The bytes of the upgrade response that have arrived so far. */
  #head: Buffer = Buffer.alloc(0);
  /** Undefined until the upgrade is accepted. */
  #outbox: Outbox | undefined;
  #closed = false;

  constructor(address: string, handlers: LinkHandlers, tls: (() => TlsOptions) | undefined) {
    this.#handlers = handlers;
    this.#isEncrypted = tls !== undefined;
    this.#orFail(() => this.#dial(address, tls?.()));
  }

  /** Fails the link if `work` throws, which happens if the certificates cannot be read or do not match the key. */
  #orFail(work: () => void): void {
    try {
      work();
    } catch (error) {
      setImmediate(() => this.#fail(error as Error));
    }
  }

  #dial(address: string, tls: TlsOptions | undefined): void {
    const { host, port } = splitAddress(address);
    const reading = isNode && { onread: this.#reader() };
    const secrets = tls && { ...secretsOf(tls), ...reading };
    if (isIP(host) !== 0)
      return this.#ask(address, secrets ? connectChecked(host, port, secrets) : connect({ host, port, ...reading }));
    const lookup = lookupWith(() => {
      this.isResolving = true;
      // Fail the link if DNS no longer returns the cached IP address, because that address may drop packets or belong to another node by
      // now.
      const moved = (): void => this.#lose('its IP address has changed');
      return dnsCache.resolve(host, moved).finally(() => (this.isResolving = false));
    });
    this.#cancelDial = dial({ host, port, lookup, ...(!secrets && reading) }, (socket) => {
      if (!(socket instanceof Socket)) return this.#fail(socket);
      this.#socket = socket;
      this.#orFail(() =>
        this.#ask(address, secrets ? connectEncrypted({ socket, host, servername: host, ...secrets }) : socket),
      );
    });
  }

  #reader(): OnReadOpts {
    const callback = (length: number): boolean => {
      if (this.#socket !== undefined) this.#receive(this.#socket, readBuffer.subarray(0, length));
      return true;
    };
    return { buffer: readBuffer, callback };
  }

  #ask(address: string, socket: Socket): void {
    this.#socket = socket;
    // A socket with `onread` emits no data.
    socket.on('data', (chunk: Buffer) => this.#receive(socket, chunk));
    socket.on('error', (error: Error) => this.#fail(error));
    socket.on('end', () => this.#end());
    socket.on('close', () =>
      this.#lose(this.#outbox === undefined ? describeHangUp(this.#isEncrypted) : 'the node closed the connection'),
    );
    socket.write(`GET / HTTP/1.1\r\nHost: ${address}\r\nConnection: Upgrade\r\nUpgrade: kv/1\r\n\r\n`);
  }

  /** All frames of one turn of the event loop leave in one write. With `atOnce` they leave now. */
  send(frame: Uint8Array, atOnce = false): void {
    if (this.#closed) return;
    this.#outbox?.send(frame);
    if (atOnce) this.#outbox?.flush();
  }

  atEndOfTurn(run: () => void): void {
    setImmediate(run);
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#cancelDial?.();
    if (this.#outbox === undefined) this.#socket?.destroy();
    else this.#end();
  }

  #end(): void {
    this.#outbox?.flush();
    this.#socket?.end();
    setTimeout(() => this.#socket?.destroy(), lingerMs).unref();
  }

  #receive(socket: Socket, chunk: Buffer): void {
    if (this.#closed) return;
    if (this.#outbox !== undefined) return this.#handlers.received(chunk);
    const head = (this.#head = Buffer.concat([this.#head, chunk]));
    const answer = answerIn(head);
    if (answer === 'incomplete') return;
    if (answer === 'malformed') return this.#lose('the answer is not from a kv node: is the port right?');
    if (answer.status !== 101) return this.#lose(describeAnswer(answer.status, this.#isEncrypted));
    this.#outbox = new Outbox(socket, setImmediate, framePool);
    socket.setNoDelay(true).setKeepAlive(true, keepAliveMs);
    this.#handlers.opened();
    if (head.length > answer.end) this.#receive(socket, head.subarray(answer.end));
  }

  #fail(error: Error): void {
    this.#lose(describeFailure(error));
  }

  #lose(reason: string): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#cancelDial?.();
    this.#socket?.destroy();
    this.#handlers.closed(reason);
  }
}

/** @param host an IP address */
function connectChecked(host: string, port: number, secrets: SecureContextOptions): Socket {
  const socket = connectEncrypted({ host, port, ...secrets });
  if (process.versions['bun'] === undefined) return socket;
  // Check here that the certificate is for this IP address, because Bun 1.3 does not.
  return socket.once('secureConnect', () => {
    const mismatch = checkServerIdentity(host, socket.getPeerCertificate());
    if (mismatch !== undefined) socket.destroy(mismatch);
  });
}

/** Reads the head of an HTTP answer. It skips interim answers, such as `103`, which a proxy may send first. */
function answerIn(bytes: Buffer): { readonly status: number; readonly end: number } | 'incomplete' | 'malformed' {
  const text = bytes.toString('latin1', 0, maxHeadBytes);
  for (let start = 0; 'HTTP/'.startsWith(text.slice(start, start + 5));) {
    const blank = text.indexOf('\r\n\r\n', start);
    if (blank < 0) return text.length < maxHeadBytes ? 'incomplete' : 'malformed';
    const status = Number(/^\S+ (\d{3})\s/.exec(text.slice(start))?.[1]);
    if (Number.isNaN(status)) break;
    start = blank + 4;
    if (status === 101 || status >= 200) return { status, end: start };
  }
  return 'malformed';
}

/** Renames the options for `node:tls`. */
function secretsOf({ ca, certificate, key }: TlsOptions): SecureContextOptions {
  const toBuffer = (pem: string | Uint8Array | undefined): Buffer | undefined =>
    pem === undefined ? undefined : Buffer.from(pem);
  return { ca: toBuffer(ca), cert: toBuffer(certificate), key: toBuffer(key) };
}
