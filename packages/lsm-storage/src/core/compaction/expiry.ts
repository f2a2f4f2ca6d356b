/**
 * Finds runs of which much is past its deadline. The manifest knows only the earliest deadline of a run, so a few entries
 * are looked at from then on: again and again, but ever more seldom.
 */

import type { DiskReader } from '../io/read-queue.ts';
import type { RunDescription } from '../ports/manifest.ts';

export interface ExpiringRun {
  readonly description: RunDescription;
  expiredShare(now: number, reader: DiskReader): Promise<number>;
}

/** From this share on a run is worth rewriting. */
const MUCH = 1 / 4;
/** Between the first two looks; what expires meanwhile goes together. */
const LEAST_WAIT_MS = 5000;

export class Expiry {
  /** By run: when it is to be looked at next. */
  #next: ReadonlyMap<number, number> = new Map();

  /** When a run is to be looked at next; `Infinity`: none has a deadline. */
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
      next.set(number, now + Math.max(LEAST_WAIT_MS, now - earliestDeadline));
      if ((await run.expiredShare(now, reader)) >= MUCH) return number;
    }
    return undefined;
  }

  #nextOf({ number, earliestDeadline }: RunDescription): number {
    return earliestDeadline === 0 ? Infinity : (this.#next.get(number) ?? earliestDeadline + LEAST_WAIT_MS);
  }
}
