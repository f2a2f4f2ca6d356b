/**
 * Limits the records that repair copies at once. More of them hide the latency of disks and links. But once the CPU is
 * the bottleneck they add no throughput, and each request would queue behind all of them.
 */
import type { Uses } from '../../base/basics.ts';

export interface CopyLimitParts extends Uses<'clock'> {
  /** `running` counts the keys of the requests that this node coordinates. */
  readonly work: { readonly running: number };
}

const minCopies = 2;
const maxCopies = 64;
/**
 * The limit doubles after each sample in which the thread was less busy than this, and otherwise halves. With 0.85,
 * repair triples the latency of requests.
 */
const maxUtilisation = 0.7;
const sampleMs = 100;
/**
 * On a saturated node a copy queues behind the requests, so it takes more copies to keep a share of the CPU. This must
 * stay well below 1: copies delay the requests, which raises the number in progress.
 */
const copiesPerKey = 0.25;

export class CopyLimit {
  readonly #parts: CopyLimitParts;
  readonly #waiting: (() => void)[] = [];
  #limit = minCopies;
  #running = 0;
  /** The clock's `monotonicMs` and `busyMs` at the last sample. */
  #sample = { at: 0, busyMs: 0 };

  constructor(parts: CopyLimitParts) {
    this.#parts = parts;
  }

  async run<Result>(copy: () => Promise<Result>): Promise<Result> {
    await new Promise<void>((start) => {
      this.#waiting.push(start);
      this.#startWaiting();
    });
    try {
      return await copy();
    } finally {
      this.#running -= 1;
      this.#startWaiting();
    }
  }

  #startWaiting(): void {
    this.#adjust();
    const limit = Math.max(this.#limit, Math.floor(copiesPerKey * this.#parts.work.running));
    for (const start of this.#waiting.splice(0, Math.max(0, limit - this.#running))) {
      this.#running += 1;
      start();
    }
  }

  #adjust(): void {
    const { clock } = this.#parts;
    const at = clock.monotonicMs();
    const elapsedMs = at - this.#sample.at;
    if (elapsedMs < sampleMs) return;
    const busyMs = clock.busyMs?.() ?? 0;
    const hasCapacity = busyMs - this.#sample.busyMs < maxUtilisation * elapsedMs;
    const isUsed = this.#waiting.length > 0 && this.#running > 0;
    this.#limit = hasCapacity && isUsed ? Math.min(maxCopies, 2 * this.#limit) : Math.max(minCopies, this.#limit / 2);
    this.#sample = { at, busyMs };
  }
}
