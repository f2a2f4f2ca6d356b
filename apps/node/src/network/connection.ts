/**
 * An upgraded socket that carries frames in both directions, beginning with a hello. All frames of one turn of the
 * event loop leave in one write, and no step waits for a promise.
 */
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { zeroStamp } from '@kv/quorum';
import {
  decodeFrame,
  encodeFrame,
  FrameCutter,
  FramePool,
  type Hello,
  maxFrameBytes,
  Outbox,
  type TakeFrame,
  WireError,
} from '@kv/wire';
import { encodeLinkAck, LinkAckReader, pageMemoryFrom } from '@kv/wire/internal';

export interface ConnectionHandlers {
  /** Throws to refuse the other end, which then receives the error's code and message. */
  check(hello: Hello): void;
  /** Called when the hello was accepted, and frames may be sent. */
  opened(hello: Hello): void;
  /** Called with each complete frame after the hello. */
  frame(bytes: Uint8Array): void;
  /** Called when bytes arrive after the hello, before their frames are handled. */
  readonly read?: (bytes: number) => void;
  /** Called when the other end has called {@link Connection.acknowledge}. Without this handler, an acknowledgement is a malformed frame. */
  readonly acknowledged?: (count: number) => void;
  /** Called once, whichever end closed the connection. */
  closed(error: Error | undefined): void;
}

/** How long the other end may take to say hello, by default. */
const defaultHelloTimeoutMs = 5000;
/** The idle time after which TCP sends keep-alive probes. */
export const keepAliveMs = 15_000;
/** The size limit for a hello. An unauthenticated caller must not make this node buffer megabytes. */
const maxHelloBytes = 8192;
/** How long a refused caller may take to read the reason before its connection is closed. */
const lingerMs = 1000;

/**
 * The member encodes its frames into this memory, and the connections give it back when the frames have left. The pages of a move arrive
 * in it, and the member gives them back. It has room for the pages of some thirty scans at once.
 * The node clears it every few seconds, so that an idle node keeps nothing.
 */
export const framePool: FramePool = new FramePool(64 * 1024 * 1024);

export class Connection {
  readonly #socket: Duplex;
  readonly #handlers: ConnectionHandlers;
  readonly #cutter = new FrameCutter(maxHelloBytes);
  readonly #acks = new LinkAckReader();
  readonly #outbox: Outbox;
  readonly #helloTimer: NodeJS.Timeout;
  #state: 'greeting' | 'open' | 'closed' = 'greeting';
  #failure: Error | undefined;
  /** The bytes that have arrived while this end waits for the hello. */
  #greetingBytes = 0;
  #sentBytes = 0;
  /** The part of `#sentBytes` that the operating system had accepted at the last check. */
  #leftBytes = 0;
  #stalledChecks = 0;

  /** @param hello this end's hello, sent at once */
  constructor(
    socket: Duplex,
    hello: Uint8Array,
    handlers: ConnectionHandlers,
    helloTimeoutMs: number = defaultHelloTimeoutMs,
  ) {
    this.#socket = socket;
    this.#outbox = new Outbox(socket, setImmediate, socket instanceof Socket ? framePool : undefined);
    this.#handlers = handlers;
    this.#helloTimer = setTimeout(() => this.#refuse(new Error(`no hello in ${helloTimeoutMs} ms`)), helloTimeoutMs);
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('error', (error) => (this.#failure ??= error));
    socket.on('end', () => this.end());
    socket.on('close', () => this.#closed());
    socket.write(hello);
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** Bytes that were sent and that the operating system has not taken over yet. */
  get queuedBytes(): number {
    return this.#outbox.bytes + this.#socket.writableLength;
  }

  /** @param left called once the operating system has the frame, or the frame was discarded with the connection */
  send(frame: Uint8Array, left?: () => void): void {
    if (this.#state === 'closed') {
      left?.();
      return;
    }
    this.#sentBytes += frame.length;
    this.#outbox.send(frame, left);
  }

  /** Writes the queued frames now, and not at the end of this turn of the event loop. */
  flush(): void {
    this.#outbox.flush();
  }

  /** Tells the node that has opened the connection how many bytes were read. */
  acknowledge(count: number): void {
    if (this.#socket.writable) this.send(encodeLinkAck(count));
  }

  /** Returns the number of consecutive checks at which bytes were queued, but no byte had been sent since the previous check. */
  checkProgress(): number {
    const { queuedBytes } = this;
    const leftBytes = this.#sentBytes - queuedBytes;
    const isStuck = queuedBytes > 0 && leftBytes === this.#leftBytes;
    this.#leftBytes = leftBytes;
    this.#stalledChecks = isStuck ? this.#stalledChecks + 1 : 0;
    return this.#stalledChecks;
  }

  /** Stops reading. The other end is blocked once the TCP buffers are full. */
  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  /** Calls back once when the socket's buffer is empty. Later frames may still wait in the outbox. */
  onceDrained(run: () => void): void {
    this.#socket.once('drain', run);
  }

  /** Sends what is queued, then closes. */
  end(): void {
    this.#outbox.flush();
    this.#socket.end();
  }

  destroy(error?: Error): void {
    this.#failure ??= error;
    this.#socket.destroy();
  }

  #receive(chunk: Buffer): void {
    if (this.#state === 'closed') return;
    const { acknowledged, read } = this.#handlers;
    try {
      if (this.#state === 'open') read?.(chunk.length);
      else this.#greetingBytes += chunk.length;
      if (acknowledged === undefined) this.#cutter.push(chunk, this.#take);
      else this.#acks.push(chunk, acknowledged, (piece) => this.#cutter.push(piece, this.#take));
    } catch (error) {
      this.#refuse(error);
    }
  }

  readonly #take: TakeFrame = (bytes, start, end) => {
    const frame = new Uint8Array(bytes.buffer, bytes.byteOffset + start, end - start);
    if (this.#state === 'open') this.#handlers.frame(frame);
    else this.#greet(frame);
  };

  #greet(frame: Uint8Array): void {
    const { message } = decodeFrame(frame);
    if (message.type === 'error') {
      this.destroy(refusedBecause(message));
      return;
    }
    if (message.type !== 'hello') throw new WireError('MALFORMED', `needed a hello first, got ${message.type}`);
    clearTimeout(this.#helloTimer);
    this.#handlers.check(message);
    this.#state = 'open';
    this.#cutter.maxBytes = maxFrameBytes;
    if (message.role === 'node') this.#cutter.memoryFor = pageMemoryFrom(framePool);
    this.#handlers.opened(message);
    if (this.#greetingBytes > frame.length) this.#handlers.read?.(this.#greetingBytes - frame.length);
  }

  #refuse(error: unknown): void {
    const failure = error instanceof Error ? error : new Error(String(error));
    this.#failure ??= failure;
    this.#state = 'closed';
    this.#outbox.flush();
    refuseConnection(this.#socket, failure);
  }

  #closed(): void {
    clearTimeout(this.#helloTimer);
    this.#state = 'closed';
    this.#handlers.closed(this.#failure);
  }
}

/** Sends the reason as a frame, ignores further input, and gives the other end time to read. */
export function refuseConnection(socket: Duplex, failure: Error): void {
  socket.end(refusalFrame(failure));
  socket.resume();
  const lingering = setTimeout(() => socket.destroy(), lingerMs).unref();
  socket.once('close', () => clearTimeout(lingering));
}

/** Converts the `error` frame with which the other end refused the connection. */
export function refusedBecause({ code, message }: { readonly code: string; readonly message: string }): Error {
  return new Error(`the other side refused: ${code}: ${message}`);
}

function refusalFrame(failure: Error): Uint8Array {
  const code = 'code' in failure && typeof failure.code === 'string' ? failure.code.slice(0, 64) : 'REFUSED';
  const epoch = 'epoch' in failure && typeof failure.epoch === 'number' ? failure.epoch : 0;
  const header = { operationId: 0, epoch, keyspaceId: 0, deadlineMs: 0, stamp: zeroStamp };
  return encodeFrame(header, { type: 'error', code, message: failure.message.slice(0, 500) });
}

/** Encodes a hello as the first frame of a connection. */
export function helloFrame(hello: Hello): Uint8Array {
  return encodeFrame({ operationId: 0, epoch: 0, keyspaceId: 0, deadlineMs: 0, stamp: zeroStamp }, hello);
}
