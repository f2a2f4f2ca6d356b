import { ArrivalWindow } from './arrival-window.ts';
import { deviationsOfPhi, phiOfDeviations } from './normal-tail.ts';

/** The intervals that a {@link PhiAccrualDetector} expects, and the certainty that it requires. */
export interface PhiAccrualOptions {
  /** The expected milliseconds between two arrivals, used until real intervals are known. */
  readonly expectedIntervalMs: number;
  /** A silence is suspicious from this phi on. At 8, the chance that an arrival is merely this late is 1 in 10^8. */
  readonly threshold: number;
  /**
   * The minimum standard deviation, in milliseconds. Without it, perfectly regular arrivals would make the detector
   * oversensitive.
   */
  readonly minDeviationMs: number;
  /** The number of recent intervals to keep, at least 2. */
  readonly windowSize: number;
  /** Longer intervals are capped at this many milliseconds, so that one outage does not raise the timeout to hours. */
  readonly maxIntervalMs: number;
}

let lastSolved = { phi: Number.NaN, deviations: 0 };

/** Caches the last result, because solving takes microseconds and the detectors of all members share one threshold. */
function deviationsAt(phi: number): number {
  if (phi !== lastSolved.phi) lastSolved = { phi, deviations: deviationsOfPhi(phi) };
  return lastSolved.deviations;
}

/**
 * Phi accrual failure detection (Hayashibara, Defago, Yared, Katayama: "The phi accrual failure detector", 2004): the intervals
 * between arrivals are taken as normally distributed with the mean and deviation of the last ones, and
 * phi(t) = -log10(P(an arrival comes later than t)). Silence raises phi; how much certainty is enough is the caller's threshold.
 *
 * Times are milliseconds of one monotonic clock.
 */
export class PhiAccrualDetector {
  readonly #window: ArrivalWindow;
  readonly #options: PhiAccrualOptions;
  /** Phi reaches the threshold exactly this many deviations beyond the mean. */
  readonly #thresholdDeviations: number;
  #lastArrivalAt: number;
  /** Caches {@link timeoutMs}, which is read far more often than it changes. */
  #timeoutMs: number;

  /** Starts as if the first arrival were at `now`. */
  constructor(options: PhiAccrualOptions, now: number) {
    this.#options = options;
    this.#window = new ArrivalWindow(options.windowSize, options.expectedIntervalMs);
    this.#thresholdDeviations = deviationsAt(options.threshold);
    this.#lastArrivalAt = now;
    this.#timeoutMs = this.#threshold();
  }

  get lastArrivalAt(): number {
    return this.#lastArrivalAt;
  }

  /** Records an arrival at `now`. */
  arrived(now: number): void {
    const arrivalAt = Math.max(now, this.#lastArrivalAt);
    this.#window.add(Math.min(arrivalAt - this.#lastArrivalAt, this.#options.maxIntervalMs));
    this.#lastArrivalAt = arrivalAt;
    this.#timeoutMs = this.#threshold();
  }

  /** Returns the suspicion level of the silence at `now`. 0 means no suspicion. */
  phi(now: number): number {
    const silence = Math.max(0, now - this.#lastArrivalAt);
    return phiOfDeviations((silence - this.#window.meanMs) / this.#deviationMs);
  }

  /** The silence, in milliseconds, at which {@link phi} reaches the threshold. */
  get timeoutMs(): number {
    return this.#timeoutMs;
  }

  /** Subtracts the observer's own pause from the silence. The last arrival never moves past `now`. */
  excuse(pausedMs: number, now: number): void {
    this.#lastArrivalAt = Math.min(now, this.#lastArrivalAt + pausedMs);
  }

  #threshold(): number {
    return this.#window.meanMs + this.#thresholdDeviations * this.#deviationMs;
  }

  get #deviationMs(): number {
    return Math.max(this.#window.deviationMs, this.#options.minDeviationMs);
  }
}
