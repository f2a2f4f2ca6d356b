/**
 * Finds runs with many expired entries. The manifest records only the earliest deadline of a run. After that time the
 * run is sampled repeatedly, with exponential backoff.
 */

import type { DiskReader } from '../io/read-queue.ts';
import type { RunDescription } from '../ports/manifest.ts';

export interface ExpiringRun {
  readonly description: RunDescription;
  expiredShare(now: number, reader: DiskReader): Promise<number>;
}

/** A run is worth rewriting once this share has expired. */
const MIN_EXPIRED_SHARE = 1 / 4;
/** The shortest wait before a sample, so that entries that expire close together are removed together. */
const MIN_WAIT_MS = 5000;

export class Expiry {
  /** The time of the next sample, by run number. */
  #next: ReadonlyMap<number, number> = new Map();

  /** Returns the time of the next sample, or `Infinity` if no run has a deadline. */
  nextAt(runs: readonly ExpiringRun[]): number {
    return Math.min(Infinity, ...runs.map(({ description }) => this.#nextOf(description)));
  }

  /** The number of the oldest run that is worth rewriting now. */
  async find(runs: readonly ExpiringRun[], now: number, reader: DiskReader): Promise<number | undefined> {
    const next = new Map(runs.map(({ description }) => [description.number, this.#nextOf(description)]));
    this.#next = next;
    for (const run of runs.toReversed()) {
      const { number, earliestDeadline } = run.description;
      if ((next.get(number) as number) > now) continue;
      next.set(number, now + Math.max(MIN_WAIT_MS, now - earliestDeadline));
      if ((await run.expiredShare(now, reader)) >= MIN_EXPIRED_SHARE) return number;
    }
    return undefined;
  }

  #nextOf({ number, earliestDeadline }: RunDescription): number {
    return earliestDeadline === 0 ? Infinity : (this.#next.get(number) ?? earliestDeadline + MIN_WAIT_MS);
  }
}
