/**
 * Paces hinted handoff to the highest rate that does not slow the owner down. The window of hints in flight grows by
 * one per round while the owner's latency is normal, and halves when it is clearly higher or a hint fails (additive
 * increase, multiplicative decrease: Jacobson 1988; delay as the sign of congestion: TCP Vegas).
 */
import { checkAtLeast } from '../base/arguments.ts';

export interface HintWindowOptions {
  /** The maximum number of hints in flight; default 64. */
  readonly maxInFlight?: number;
  /** The maximum bytes in flight; default 1 MiB. One hint is always allowed. */
  readonly maxBytes?: number;
}

/** A reply is slow if it takes longer than `toleratedFactor` times the usual latency plus `toleratedMs`. */
const toleratedFactor = 2;
const toleratedMs = 5;
/** How quickly the usual latency follows shorter and longer samples. */
const fallRate = 0.5;
const riseRate = 0.02;
/**
 * The initial window size. The estimate of the usual latency may rise only while the window is at most this large. A larger
 * window may itself cause the latency, and would then grow to its limit however much it delays the owner's clients.
 */
const smallSize = 4;
/** The first and the maximum pause after a failure, in milliseconds. */
const minPauseMs = 250;
const maxPauseMs = 4000;

export class HintWindow {
  readonly #limits: Required<HintWindowOptions>;
  #size: number;
  #inFlight = 0;
  #bytesInFlight = 0;
  #usualMs: number | undefined;
  /** The number of outstanding hints that were sent before the last halving. Their replies say nothing about the current window. */
  #stale = 0;
  #pauseMs = minPauseMs;
  #resumesAt = Number.NEGATIVE_INFINITY;

  constructor({ maxInFlight = 64, maxBytes = 1024 * 1024 }: HintWindowOptions = {}) {
    checkAtLeast('maxInFlight', maxInFlight, 1);
    checkAtLeast('maxBytes', maxBytes, 0);
    this.#limits = { maxInFlight, maxBytes };
    this.#size = Math.min(smallSize, maxInFlight);
  }

  /** The number of hints that may be in flight. */
  get size(): number {
    return Math.floor(this.#size);
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  /** True if a hint of this size may be sent now. `now` is always in monotonic milliseconds. */
  mayStart(bytes: number, now: number): boolean {
    if (now < this.#resumesAt || this.#inFlight >= this.size) return false;
    return this.#inFlight === 0 || this.#bytesInFlight + bytes <= this.#limits.maxBytes;
  }

  started(bytes: number): void {
    this.#inFlight += 1;
    this.#bytesInFlight += bytes;
  }

  succeeded(bytes: number, latencyMs: number): void {
    const isTimely = this.#ended(bytes);
    this.#pauseMs = minPauseMs;
    const usualMs = this.#usualMs ?? latencyMs;
    const mayRise = isTimely && this.size <= smallSize;
    this.#usualMs = usualMs + (latencyMs - usualMs) * (latencyMs < usualMs ? fallRate : mayRise ? riseRate : 0);
    if (latencyMs > toleratedFactor * usualMs + toleratedMs) {
      if (isTimely) this.#halve();
    } else {
      this.#size = Math.min(this.#limits.maxInFlight, this.#size + 1 / this.#size);
    }
  }

  /**
   * Records that the owner refused a hint or was unreachable. It halves the window, and pauses sending for a time that doubles with each
   * failure.
   */
  failed(bytes: number, now: number): void {
    if (!this.#ended(bytes)) return;
    this.#halve();
    this.#resumesAt = now + this.#pauseMs;
    this.#pauseMs = Math.min(maxPauseMs, 2 * this.#pauseMs);
  }

  #halve(): void {
    this.#size = Math.max(1, this.#size / 2);
    this.#stale = this.#inFlight;
  }

  /**
   * Returns false if the hint was sent before the last halving, so that its reply says nothing about the present
   * window.
   */
  #ended(bytes: number): boolean {
    this.#inFlight -= 1;
    this.#bytesInFlight -= bytes;
    if (this.#stale === 0) return true;
    this.#stale -= 1;
    return false;
  }
}
