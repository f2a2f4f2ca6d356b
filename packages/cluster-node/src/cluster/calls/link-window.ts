/** Bounds the bytes that background transfers have in flight to one other data centre: see remote-transfers.ts. */
import type { Clock } from '../../base/ports.ts';

const minBytes = 16 * 1024;
const firstBytes = 64 * 1024;
const maxBytes = 4 * 1024 * 1024;
/** A transfer counts as at least this many bytes, so the window also bounds the number of requests. */
const minTransferBytes = 1024;
/** The window shrinks while requests take this much longer than the quickest one. Higher: other messages wait longer. */
const targetDelayMs = 250;
/** A longer time is a queue, and not a distance. */
const maxRoundTripMs = 1000;
/** A measurement counts for one to two such periods, because the route may change. */
const periodMs = 30_000;

interface Waiter {
  readonly expectedBytes: () => number;
  readonly start: (reserved: number) => void;
}

export class LinkWindow {
  readonly #clock: Clock;
  readonly #waiting: Waiter[] = [];
  #bytes = firstBytes;
  #reservedBytes = 0;
  /** The quickest requests of this period and of the one before, in milliseconds. `since` is when this period began. */
  #quickest = { since: 0, nowMs: maxRoundTripMs, beforeMs: maxRoundTripMs };

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The present size. The transfer that fills the window may exceed it. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Runs a transfer when the window has room, in the order of the calls. A transfer must not wait for another one.
   * @param expectedBytes called right before the transfer starts
   * @param isUrgent puts it before all others
   */
  async run<Result>(expectedBytes: () => number, transfer: () => Promise<Result>, isUrgent = false): Promise<Result> {
    const reserved = await new Promise<number>((start) => {
      this.#waiting[isUrgent ? 'unshift' : 'push']({ expectedBytes, start });
      this.#startWaiting();
    });
    try {
      return await transfer();
    } finally {
      this.#reservedBytes -= reserved;
      this.#startWaiting();
    }
  }

  /** Resolves when all earlier transfers have started, and the window has room. */
  hasRoom(): Promise<void> {
    return this.run(
      () => 0,
      () => Promise.resolve(),
    );
  }

  /**
   * Records an answered request. In each round trip, a window that is in use grows by half if the answers are quick, and halves if
   * they are slow.
   * @param lagMs how much of the time the other node's load may explain
   */
  measured(bytes: number, tookMs: number, lagMs: number): void {
    const now = this.#clock.monotonicMs();
    const ageMs = now - this.#quickest.since;
    if (ageMs >= periodMs) {
      const wasIdle = ageMs >= 2 * periodMs;
      this.#quickest = { since: now, nowMs: maxRoundTripMs, beforeMs: wasIdle ? maxRoundTripMs : this.#quickest.nowMs };
      if (wasIdle) this.#bytes = Math.min(firstBytes, this.#bytes);
    }
    const quickest = this.#quickest;
    quickest.nowMs = Math.min(quickest.nowMs, tookMs);
    const step = Math.max(minTransferBytes, bytes) / 2;
    const isSlow = tookMs - lagMs > Math.min(quickest.nowMs, quickest.beforeMs) + targetDelayMs;
    if (isSlow) this.#bytes = Math.max(minBytes, this.#bytes - step);
    else if (2 * this.#reservedBytes >= this.#bytes) this.#bytes = Math.min(maxBytes, this.#bytes + step);
  }

  #startWaiting(): void {
    while (this.#reservedBytes < this.#bytes) {
      const waiter = this.#waiting.shift();
      if (waiter === undefined) return;
      const reserved = Math.max(minTransferBytes, Math.ceil(waiter.expectedBytes()));
      this.#reservedBytes += reserved;
      waiter.start(reserved);
    }
  }
}
