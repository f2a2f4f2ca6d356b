/**
 * The most work that a node may have in progress, in keys. It shrinks while the load is high, and otherwise grows, as
 * Netflix's `AIMDLimit` does. So it grows past any requests that wait for a key, a disk or a distant node.
 */
import { type Load, starvedLagMs } from '../../base/lag-monitor.ts';

/**
 * The limit of an idle node, and the lowest of a busy one: other programs may take the CPU too, and then less work
 * would not help. Higher: a burst needs no wait. Lower: fewer expensive requests start at once.
 */
const usualLimit = 32;
/** A starved node cannot finish even the usual limit in time. */
const starvedLimit = 4;
/** Each sample multiplies the limit by its load's factor. A starved node takes few samples, so each counts more. */
const factors: Readonly<Record<Load, number>> = { calm: 1.1, busy: 0.9, starved: 0.7 };

export class ConcurrencyLimit {
  /** May have a fraction. */
  value: number = usualLimit;

  /**
   * @param peak the most work that was in progress since the last call
   * @param peakLagMs the highest lag of this node in the last seconds
   */
  adjust(load: Load, peak: number, peakLagMs: number): void {
    // A limit that nobody uses was not tested, and the next burst may be of more expensive work.
    const ceiling = Math.max(usualLimit, 2 * peak);
    // A node that shares its CPU may never be calm. So the floor returns by itself, as the last starvation recedes.
    const floorShare = load === 'starved' ? 0 : Math.min(1, starvedLagMs / peakLagMs) ** 2;
    const floor = Math.max(starvedLimit, floorShare * usualLimit);
    this.value = Math.max(floor, Math.min(ceiling, factors[load] * this.value));
  }
}
