/**
 * Tracks two latencies for each replica, in constant memory: the usual one, which identifies the nearest replica, and
 * the 99th percentile, after which a reply is unusually late.
 */
import { checkNumber } from '../base/arguments.ts';

/** The weight of the latest sample in the moving average. */
const weight = 0.1;
const quantile = 0.99;
/** The half-life, in milliseconds, with which the usual latency of an unused replica decays, so that a slow replica is tried again. */
const halfLifeMs = 10_000;

interface Tracked {
  usualMs: number;
  /** The mean deviation from the usual latency, which is the step by which the percentile moves. */
  deviationMs: number;
  percentileMs: number;
  heardAt: number;
}

export class LatencyTracker {
  readonly #replicas = new Map<string, Tracked>();

  /**
   * Records the latency of a reply, or the time waited for one that has not come. `now` is in monotonic milliseconds.
   */
  record(replica: string, latencyMs: number, now: number): void {
    checkNumber('latencyMs', latencyMs);
    const known = this.#replicas.get(replica);
    if (known === undefined) {
      const first = { usualMs: latencyMs, deviationMs: latencyMs / 2, percentileMs: 3 * latencyMs, heardAt: now };
      this.#replicas.set(replica, first);
      return;
    }
    known.deviationMs += weight * (Math.abs(latencyMs - known.usualMs) - known.deviationMs);
    known.usualMs += weight * (latencyMs - known.usualMs);
    // Stochastic approximation (Robbins, Monro 1951): the estimate settles where one reply in a hundred is slower.
    const step = known.deviationMs * (latencyMs > known.percentileMs ? quantile : quantile - 1);
    known.percentileMs = Math.max(known.usualMs, known.percentileMs + step);
    known.heardAt = now;
  }

  /** Returns the usual latency, for comparing replicas. It is 0 for an unknown replica, so that every replica gets tried. */
  usualMs(replica: string, now: number): number {
    const known = this.#replicas.get(replica);
    return known === undefined ? 0 : known.usualMs * 2 ** (-(now - known.heardAt) / halfLifeMs);
  }

  /** The estimated 99th percentile; `undefined` for an unknown replica. */
  percentileMs(replica: string): number | undefined {
    return this.#replicas.get(replica)?.percentileMs;
  }

  /** Drops a replica that has left. */
  forget(replica: string): void {
    this.#replicas.delete(replica);
  }
}
