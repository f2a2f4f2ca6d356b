/**
 * A second descriptor of an open file, with `O_DSYNC`: each write returns once its own bytes are durable. That takes one
 * trip through the thread pool, where a write and a sync take two.
 */

import { constants } from 'node:fs';
import type { FileCalls } from './file-calls.ts';

export class SyncedDescriptor {
  /** The descriptor. Undefined until it is open, and for ever if it cannot be opened. */
  now: number | undefined;
  readonly #calls: FileCalls;
  readonly #opening: Promise<unknown>;

  /** `descriptor` must stay open until {@link close} has ended. */
  constructor(descriptor: number, calls: FileCalls) {
    this.#calls = calls;
    // Open through /proc/self/fd, which finds the file even after a rename. This works only on Linux; on macOS, O_DSYNC would not flush
    // the drive's cache anyway.
    this.#opening = calls.open(`/proc/self/fd/${descriptor}`, constants.O_WRONLY | constants.O_DSYNC).then(
      (opened) => (this.now = opened),
      () => undefined,
    );
  }

  async close(): Promise<void> {
    await this.#opening;
    if (this.now !== undefined) await this.#calls.close(this.now);
  }
}
