/** The platform of a client. `@kv/client-sdk` implements it for Node and for the web; tests and the simulator bring their own. */
import type { RequestedQuorum } from '@kv/quorum';
import type { FrameHeader, FramePool, Get, Message } from '@kv/wire';
import type { TlsOptions } from './tls-options.ts';

export interface Clock {
  /** Milliseconds since 1970 by the wall clock. */
  wallMs(): number;
  /** Milliseconds since some fixed moment: never goes backwards. */
  monotonicMs(): number;
}

export interface Timer {
  /** Cancels the timer, so that its callback is never called. */
  cancel(): void;
}

export interface Timers {
  /**
   * Calls `run` once, after at least `delayMs` milliseconds, and after the input that has arrived by then was
   * delivered. Otherwise a busy client would mistake unread answers for a silent node.
   */
  set(delayMs: number, run: () => void): Timer;
}

export interface Random {
  /** A number in [0, 1). */
  next(): number;
  /** Returns random bytes. They must be unique to this client, because they identify its writes. */
  bytes(count: number): Uint8Array;
}

export interface LinkHandlers {
  /** Called at most once, when the link is ready for `send`. */
  opened(): void;
  received(chunk: Uint8Array): void;
  /** Called once when the link ends or cannot be opened. It is not called after `close`. */
  closed(reason: string): void;
}

/** A connection of frames to one node. */
export interface Link {
  /**
   * Supplies the memory of outgoing frames, which the link releases once they are written. Without it, each frame is
   * allocated.
   */
  readonly framePool?: FramePool;
  /** Set if the link overwrites a chunk after `received` has returned. Each incoming frame is then copied into this memory. */
  readonly memoryFor?: ((size: number) => Uint8Array<ArrayBuffer>) | undefined;
  /** True while the link waits for DNS. */
  readonly isResolving?: boolean;
  /**
   * Sends a frame. Call it only after `opened`.
   * @param atOnce if true, the frame is written now, and not with the other frames at the end of this turn of the event loop
   */
  send(frame: Uint8Array, atOnce?: boolean): void;
  /** Calls `run` at the end of this turn of the event loop. Without it, calls on many keys send one frame for each key. */
  atEndOfTurn?(run: () => void): void;
  close(): void;
}

export interface Transport {
  /**
   * Opens a link to this address. Handlers are never called synchronously.
   * @param tls undefined for plain text; otherwise the link must be encrypted, or fail
   */
  open(address: string, handlers: LinkHandlers, tls?: () => TlsOptions): Link;
  /**
   * Looks up the host name of an address, so that `open` need not wait for DNS. Undefined if there is nothing to look up. The promise
   * never rejects: `open` reports the failure.
   */
  resolve?(address: string): Promise<unknown> | undefined;
  /**
   * Looks up a host name again, if `open` might use an earlier answer; otherwise it returns undefined. The promise resolves when the
   * lookup has ended, or after `withinMs`, and never rejects.
   */
  refresh?(address: string, withinMs: number): Promise<unknown> | undefined;
  /** Called when nothing refers any more to the frame that has these bytes. If it came from {@link Link.memoryFor}, it may be reused. */
  release?(bytes: Uint8Array): void;
}

export interface ClientPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly transport: Transport;
  /**
   * Decompresses Zstandard data, and throws rather than return more than `maxBytes`. Default: the client does not ask for compressed
   * values.
   */
  readonly decompress?: ((bytes: Uint8Array, maxBytes: number) => Uint8Array) | undefined;
  /** Warns of a call that works, but probably not as intended. It may be called often. Default: no warnings. */
  readonly warn?: ((code: string, message: string) => void) | undefined;
  /** Replaces the quorum that a call asks for, in an eventual keyspace. Default: the quorum is unchanged. */
  readonly fitQuorum?: ((asked: RequestedQuorum) => RequestedQuorum) | undefined;
  /**
   * Passes a get to the only node of a store in this process. The node must not change the answer's bytes later. If the result is undefined, at
   * once or later, the get goes over a link. Default: every get does.
   */
  readonly getDirectly?:
    | ((
        header: Pick<FrameHeader, 'keyspaceId' | 'epoch' | 'deadlineMs'>,
        get: Get,
      ) => Message | Promise<Message | undefined> | undefined)
    | undefined;
  /** Milliseconds by which the nodes' time is ahead of a date that a test has faked. Entries' times are shifted by it. Default: 0. */
  readonly dateOffsetMs?: (() => number) | undefined;
  /** The clock for timestamps and times to live, if a test moves it while timeouts stay real. Default: `clock`. */
  readonly writeClock?: Clock | undefined;
}
