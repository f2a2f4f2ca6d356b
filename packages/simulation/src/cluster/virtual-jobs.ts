/**
 * Runs the storage engine's background jobs in virtual time. Each starts after a random delay, and interleaves with
 * other events.
 */
import type { Job, JobControl, JobResult, Jobs } from '@kv/lsm-storage/core';
import type { Incarnation } from '../world/kernel/incarnation.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';

export class VirtualJobs implements Jobs {
  readonly #incarnation: Incarnation;
  readonly #random: SeededRandom;
  readonly #waitMs: number;
  /** Resolves when the last job of each kind has ended. Never rejects. */
  readonly #lastOf = new Map<Job['kind'], Promise<unknown>>();

  /** @param waitMs mean time until a job begins, in milliseconds */
  constructor(incarnation: Incarnation, random: SeededRandom, waitMs: number) {
    this.#incarnation = incarnation;
    this.#random = random;
    this.#waitMs = waitMs;
  }

  run({ kind }: Job, _control: JobControl, here: () => Promise<JobResult>): Promise<JobResult> {
    const previous = this.#lastOf.get(kind) ?? Promise.resolve();
    const job = previous.then(() => this.#wait()).then(here);
    this.#lastOf.set(
      kind,
      job.catch(() => undefined),
    );
    return job;
  }

  async stop(): Promise<void> {}

  #wait(): Promise<void> {
    return new Promise((resolve) => {
      this.#incarnation.runAfter(this.#random.exponential(this.#waitMs), resolve);
    });
  }
}
