/**
 * A hybrid logical clock (Kulkarni et al. 2014). Its stamps follow the wall clock, never go backwards if the wall clock
 * does, and order a write after everything that its writer had seen.
 */
import { invalid } from '../base/arguments.ts';
import { QuorumError } from '../base/errors.ts';
import { checkStamp, compareStamps, nextStamp, type Stamp, zeroStamp } from './stamp.ts';

/** How far an incoming stamp may be ahead of the local clock, in milliseconds. */
export const defaultMaxAheadMs = 500;

export class HybridLogicalClock {
  #latest: Stamp;

  /**
   * @param floor the persisted high-water mark: a stamp at least as high as all that this clock issued before a
   *   restart. Without it, a wall clock that was set back could issue the same stamp twice.
   */
  constructor(floor: Stamp = zeroStamp) {
    checkStamp(floor);
    this.#latest = floor;
  }

  /** The highest stamp that was issued, read or merged. */
  get latest(): Stamp {
    return this.#latest;
  }

  /**
   * Returns the time to send to others: at least the wall clock and every stamp issued or merged. It does not identify
   * a write.
   */
  read(wallMs: number): Stamp {
    const ms = wholeMs(wallMs);
    if (ms > this.#latest.ms) this.#latest = { ms, counter: 0 };
    return this.#latest;
  }

  /** Returns a stamp above all stamps issued or merged before. `wallMs` is the local wall time in milliseconds since 1970. */
  issue(wallMs: number): Stamp {
    const ms = wholeMs(wallMs);
    this.#latest = ms > this.#latest.ms ? { ms, counter: 0 } : nextStamp(this.#latest);
    return this.#latest;
  }

  /**
   * Merges a received stamp. A stamp is never refused for being ahead, because later local writes must sort after all writes
   * stored elsewhere.
   */
  merge(stamp: Stamp): void {
    if (compareStamps(stamp, this.#latest) <= 0) return;
    checkStamp(stamp);
    this.#latest = stamp;
  }

  /**
   * Checks a stamp where it enters the cluster, before it is merged. It may be at most `maxAheadMs` ahead of the wall clock, or one
   * millisecond ahead of the latest stamp known here. Clocks that merged that stamp issue the ones right after it, and a millisecond holds
   * 2^16 of them, so the stamps of nodes that followed one fast clock are not refused.
   * @throws QuorumError STAMP_TOO_FAR_AHEAD
   */
  judge(stamp: Stamp, wallMs: number, maxAheadMs: number = defaultMaxAheadMs): void {
    if (stamp && stamp.ms <= Math.max(Number(wallMs) + Number(maxAheadMs), this.#latest.ms + 1)) return;
    checkStamp(stamp);
    throw new QuorumError(
      'STAMP_TOO_FAR_AHEAD',
      `a timestamp may be at most ${maxAheadMs} ms ahead of this server's clock, got ${Math.ceil(stamp.ms - wallMs)} ms`,
    );
  }
}

/** Rejects a missing time. Otherwise the clock would count up from 1970, and its writes would lose against all others. */
function wholeMs(wallMs: number): number {
  const ms = Math.trunc(wallMs);
  if (Number.isFinite(ms)) return ms;
  throw invalid('INVALID_ARGUMENT', 'wallMs must be milliseconds since 1970', wallMs);
}
