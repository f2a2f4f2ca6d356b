/** What a client needs from the world; `@kv/client-sdk` brings Node's, tests and simulations bring their own. */
import type { FramePool } from '@kv/wire';
import type { TlsOptions } from './tls-options.ts';

export interface Clock {
  /** Milliseconds since 1970 by the wall clock. */
  wallMs(): number;
  /** Milliseconds since some fixed moment: never goes backwards. */
  monotonicMs(): number;
}

export interface Timer {
  /** After this, the callback is not called any more. */
  cancel(): void;
}

export interface Timers {
  /**
   * Calls `run` once, not before `delayMs` milliseconds have passed, and after all that arrived by then was handed over: it
   * may call silence what this process only had no time to hear.
   */
  set(delayMs: number, run: () => void): Timer;
}

export interface Random {
  /** A number in [0, 1). */
  next(): number;
  /** Bytes that nobody else draws: they tell this client's writes from all others'. */
  bytes(count: number): Uint8Array;
}

export interface LinkHandlers {
  /** What was sent before is on its way now. Called at most once. */
  opened(): void;
  received(chunk: Uint8Array): void;
  /** Called once, also when the link could not be made, but not after `close`. */
  closed(reason: string): void;
}

/** A connection of frames to one node (`Upgrade: kv/1`). */
export interface Link {
  /** Memory for the frames that are sent, which the link takes back when they have left. Absent: each has memory of its own. */
  readonly framePool?: FramePool;
  /** Only after `opened`. @param atOnce within the call, and not with what else is sent in this turn of the event loop */
  send(frame: Uint8Array, atOnce?: boolean): void;
  close(): void;
}

export interface Transport {
  /**
   * Handlers are never called synchronously.
   * @param tls undefined: nothing is encrypted; else the link is, or there is none
   */
  open(address: string, handlers: LinkHandlers, tls?: () => TlsOptions): Link;
}

export interface ClientPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly transport: Transport;
  /** Tells the programmer of a call that works, but most likely not as meant. It may be called often. Default: nobody is told. */
  readonly warn?: ((code: string, message: string) => void) | undefined;
}
