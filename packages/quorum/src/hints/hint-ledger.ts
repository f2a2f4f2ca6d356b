/**
 * Counts the hints that a server keeps, by owner and range, and limits them so that a long outage cannot fill the disk
 * (Cassandra and Scylla learned that unbounded hints take a cluster down). If a hint is refused, the caller marks its
 * range for repair.
 */
import { checkAtLeast, checkNumber } from '../base/arguments.ts';

export interface HintLimits {
  /** The maximum bytes of hints for each owner. A higher limit covers longer outages; a lower one takes less disk. */
  readonly bytesPerOwner: number;
  /**
   * An owner may exceed `bytesPerOwner` while the hints of all owners stay within these totals. The function is called only for
   * a hint that exceeds `bytesPerOwner`, so the totals can depend on the current free disk space.
   */
  readonly overflow?: () => { readonly count: number; readonly bytes: number };
  /** A hint is dropped this many milliseconds after its write. For writes that old, anti-entropy repair is cheaper than keeping hints. */
  readonly maxAgeMs: number;
}

/** The hints for one owner in one range. The caller chooses the names of ranges. */
export interface HintGroup {
  readonly owner: string;
  readonly range: string;
}

export interface HintTotals {
  readonly owner: string;
  readonly count: number;
  readonly bytes: number;
  /** When the oldest hint was written, in milliseconds since 1970, or somewhat earlier. */
  readonly oldestMs: number;
}

export type HintAdmission = 'admitted' | 'full' | 'too-old';

interface Counted {
  count: number;
  bytes: number;
  /** A lower bound on the write time of the oldest hint. It is not exact, because that hint may have been removed since. */
  oldestMs: number;
  /** A lower bound on the write times of the hints added since {@link HintLedger.beginLook}. */
  newcomersMs: number;
}

const never = Number.POSITIVE_INFINITY;

export class HintLedger {
  readonly #limits: HintLimits;
  readonly #owners = new Map<string, { bytes: number; readonly ranges: Map<string, Counted> }>();
  readonly #total = { count: 0, bytes: 0 };

  constructor(limits: HintLimits) {
    checkAtLeast('bytesPerOwner', limits?.bytesPerOwner, 0);
    checkAtLeast('maxAgeMs', limits.maxAgeMs ?? never, 0);
    this.#limits = limits;
  }

  /** Decides if one more hint may be kept. `writtenMs` and `wallMs` (now) are milliseconds since 1970. */
  admit(owner: string, bytes: number, writtenMs: number, wallMs: number): HintAdmission {
    if (this.isTooOld(writtenMs, wallMs)) return 'too-old';
    const kept = this.#owners.get(owner)?.bytes ?? 0;
    if (kept + bytes <= this.#limits.bytesPerOwner) return 'admitted';
    const room = this.#limits.overflow?.();
    const fits = room !== undefined && this.#total.count < room.count && this.#total.bytes + bytes <= room.bytes;
    return fits ? 'admitted' : 'full';
  }

  isTooOld(writtenMs: number, wallMs: number): boolean {
    checkNumber('the age of a hint', wallMs - writtenMs);
    return wallMs - writtenMs > this.#limits.maxAgeMs;
  }

  added(group: HintGroup, bytes: number, writtenMs: number): void {
    this.#change(group, 1, bytes, writtenMs);
  }

  /** Subtracts a hint from the counts. It may be called before the matching `added`, if changes are undone out of order. */
  removed(group: HintGroup, bytes: number): void {
    this.#change(group, -1, -bytes, never);
  }

  /** Records that all hints of a group are gone. Returns how many there were. */
  cleared(group: HintGroup): number {
    const { count = 0, bytes = 0 } = this.#owners.get(group.owner)?.ranges.get(group.range) ?? {};
    this.#change(group, -count, -bytes, never);
    return count;
  }

  /** Call this before scanning the hints of a group for their write times. */
  beginLook({ owner, range }: HintGroup): void {
    const group = this.#owners.get(owner)?.ranges.get(range);
    if (group !== undefined) group.newcomersMs = never;
  }

  /** Ends the scan of `beginLook` with the oldest write time found. The scan may have missed hints that were added meanwhile. */
  endLook({ owner, range }: HintGroup, oldestMs: number): void {
    const group = this.#owners.get(owner)?.ranges.get(range);
    if (group !== undefined) group.oldestMs = Math.min(oldestMs, group.newcomersMs);
  }

  get owners(): readonly string[] {
    return [...this.#owners.keys()].filter((owner) => this.rangesOf(owner).length > 0);
  }

  rangesOf(owner: string): readonly string[] {
    const ranges = this.#owners.get(owner)?.ranges ?? [];
    return [...ranges].filter(([, { count }]) => count > 0).map(([range]) => range);
  }

  get isEmpty(): boolean {
    return this.#owners.size === 0;
  }

  has(group: HintGroup): boolean {
    return this.countOf(group) > 0;
  }

  countOf({ owner, range }: HintGroup): number {
    return this.#owners.get(owner)?.ranges.get(range)?.count ?? 0;
  }

  /** Returns the groups that may hold expired hints. */
  aged(wallMs: number): HintGroup[] {
    return [...this.#owners].flatMap(([owner, { ranges }]) =>
      [...ranges].filter(([, { oldestMs }]) => this.isTooOld(oldestMs, wallMs)).map(([range]) => ({ owner, range })),
    );
  }

  totals(): HintTotals[] {
    return this.owners.map((owner) => {
      const { bytes = 0, ranges = new Map<string, Counted>() } = this.#owners.get(owner) ?? {};
      const groups = [...ranges.values()];
      const count = groups.reduce((sum, group) => sum + group.count, 0);
      const oldestMs = groups.reduce((oldest, group) => Math.min(oldest, group.oldestMs), never);
      return { owner, count, bytes, oldestMs };
    });
  }

  #change({ owner, range }: HintGroup, count: number, bytes: number, writtenMs: number): void {
    checkNumber('bytes', bytes);
    checkNumber('writtenMs', writtenMs);
    const known = this.#owners.get(owner) ?? { bytes: 0, ranges: new Map<string, Counted>() };
    const group = known.ranges.get(range) ?? { count: 0, bytes: 0, oldestMs: never, newcomersMs: never };
    group.count += count;
    group.bytes += bytes;
    group.oldestMs = Math.min(group.oldestMs, writtenMs);
    group.newcomersMs = Math.min(group.newcomersMs, writtenMs);
    known.bytes += bytes;
    this.#total.count += count;
    this.#total.bytes += bytes;
    if (group.count === 0 && group.bytes === 0) known.ranges.delete(range);
    else known.ranges.set(range, group);
    if (known.ranges.size === 0) this.#owners.delete(owner);
    else this.#owners.set(owner, known);
  }
}
