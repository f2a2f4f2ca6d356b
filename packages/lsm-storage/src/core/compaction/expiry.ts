/**
 * Finds runs in which many bytes have expired. The manifest records only the earliest deadline of a run. After that time
 * its sample is checked repeatedly, with exponential backoff unless disk space is short.
 */

import type { DiskReader } from '../io/read-queue.ts';
import { referencedBytes } from '../manifest/run-outline.ts';
import type { RunDescription } from '../ports/manifest.ts';
import { type ByteSample, weightOf } from '../sorted-run/byte-sample.ts';
import type { Run } from '../sorted-run/run.ts';
import { MIN_RECLAIMED_BYTES } from './plan-reclaim.ts';

/** A run is worth rewriting once this share of its bytes has expired, measured either with or without its values in value files. */
const MIN_EXPIRED_SHARE = 1 / 4;
/** The shortest wait before a check, so that entries that expire close together are removed together. */
const MIN_WAIT_MS = 5000;

export interface ExpiryTerms {
  /** Milliseconds since 1970. */
  readonly now: number;
  /** The share of a run's bytes that may stay on disk after they expire. It is smaller when there is less free space. */
  readonly allowedShare: number;
  readonly reader: DiskReader;
  readonly cancelled: () => boolean;
}

export class Expiry {
  readonly #isSpaceShort: () => boolean;
  /** The time of the last check, by run number. */
  readonly #checkedAt: Map<number, number> = new Map();

  constructor(isSpaceShort: () => boolean) {
    this.#isSpaceShort = isSpaceShort;
  }

  /** Returns the time of the next check, or `Infinity` if no run has a deadline. */
  nextAt(runs: readonly Run[]): number {
    return Math.min(Infinity, ...runs.map(({ description }) => this.#nextOf(description)));
  }

  /** The number of the oldest run that is worth rewriting now. */
  async find(runs: readonly Run[], terms: ExpiryTerms): Promise<number | undefined> {
    const { now, reader, cancelled } = terms;
    const numbers = new Set(runs.map(({ description }) => description.number));
    for (const number of this.#checkedAt.keys()) if (!numbers.has(number)) this.#checkedAt.delete(number);
    for (const run of runs.toReversed()) {
      const { description } = run;
      if (this.#nextOf(description) > now) continue;
      this.#checkedAt.set(description.number, now);
      const sample = await run.sampleByBytes(reader, cancelled);
      if (sample !== undefined && isWorthRewriting(description, sample, terms)) return description.number;
    }
    return undefined;
  }

  #nextOf({ number, earliestDeadline }: RunDescription): number {
    if (earliestDeadline === 0) return Infinity;
    const checkedAt = this.#checkedAt.get(number) ?? earliestDeadline;
    const backoffMs = checkedAt - earliestDeadline;
    return checkedAt + (backoffMs <= MIN_WAIT_MS || this.#isSpaceShort() ? MIN_WAIT_MS : backoffMs);
  }
}

function isWorthRewriting(run: RunDescription, sample: ByteSample, { now, allowedShare }: ExpiryTerms): boolean {
  const { runBytes, valueBytes } = weightOf(sample, ({ deadline }) => deadline !== 0 && deadline <= now);
  const storedBytes = run.bytes + referencedBytes(run);
  const allowedBytes = Math.max(MIN_RECLAIMED_BYTES, allowedShare * storedBytes);
  return (
    runBytes >= MIN_EXPIRED_SHARE * run.bytes ||
    runBytes + valueBytes >= Math.min(allowedBytes, MIN_EXPIRED_SHARE * storedBytes)
  );
}
