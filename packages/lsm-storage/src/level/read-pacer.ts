/**
 * The engine returns data in memory synchronously. A loop that awaits such reads is a chain of microtasks, which would
 * starve timers and sockets. A turn of the event loop costs more than a read, so only some reads wait for one.
 */

import type { MaybePromise } from '../core/index.ts';
import { nextTurn } from '../node/system/timers.ts';

/** The reads of a database yield to the event loop after this many bytes. */
const BYTES_PER_TURN = 256 * 1024;

/** Each lookup is charged this many extra bytes, because finding an entry takes as long as copying that many. */
const BYTES_PER_LOOKUP = 256;

export class ReadPacer {
  #bytes = 0;
  #turn: Promise<void> | undefined;

  /** Resolves in the turn of the event loop that delayed reads are waiting for. `undefined` if no read is delayed. */
  get turn(): Promise<void> | undefined {
    return this.#turn;
  }

  count(lookups: number, bytes = 0): void {
    this.#bytes += lookups * BYTES_PER_LOOKUP + bytes;
  }

  /**
   * Returns the result of a read at once, or in the next turn if enough was read. The read itself is never put off, so it
   * sees the database and its arguments as they were at the call.
   */
  deliver<T>(result: T): MaybePromise<T> {
    if (this.#bytes < BYTES_PER_TURN) return result;
    this.#turn ??= nextTurn().then(() => {
      this.#bytes = 0;
      this.#turn = undefined;
    });
    return this.#turn.then(() => result);
  }
}
