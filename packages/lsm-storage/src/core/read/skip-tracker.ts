/**
 * Tracks the dead entries that a scan skips between two results, so that later scans can jump over them. See
 * {@link EmptyStretches}.
 */

import { copyBytes } from '../base/bytes.ts';
import { successorOf } from '../entries/key-ranges.ts';
import type { CursorStart } from '../entries/versioned-entry.ts';
import type { Boundary, EmptyStretches, ScanMoment } from '../store/empty-stretches.ts';

/** A stretch is recorded only if it has at least this many dead entries. Skipping fewer one by one is as fast as looking it up. */
const MIN_SKIPPED = 32;

const NO_BYTES: Uint8Array = new Uint8Array(0);

export class SkipTracker {
  readonly #stretches: EmptyStretches | undefined;
  readonly #moment: ScanMoment;
  readonly #reverse: boolean;
  #isUnderWay = false;
  /** Where the skipping began, and how far it has come. `#place` is updated lazily from `#lastKey`, the last skipped key. */
  #start: Boundary;
  #place: Boundary;
  #lastKey: Uint8Array | undefined;
  #passed = 0;
  /** The number of entries skipped one by one. Unlike `#passed`, it excludes the entries of stretches that were jumped over. */
  #looked = 0;

  /** Without `stretches`, the tracker only counts the skipped entries. */
  constructor(stretches: EmptyStretches | undefined, moment: ScanMoment, reverse: boolean) {
    this.#stretches = stretches;
    this.#moment = moment;
    this.#reverse = reverse;
  }

  /** The number of entries skipped one by one since the last result. */
  get looked(): number {
    return this.#isUnderWay ? this.#looked : 0;
  }

  /** Starts a scan. Returns `start`, or the far end of a known empty stretch if `start` lies in one. */
  begin(start: CursorStart): CursorStart {
    const { key, inclusive } = start;
    if (key === undefined) this.#beginAt(this.#reverse ? undefined : NO_BYTES);
    else this.#beginAt(inclusive === this.#reverse ? successorOf(key) : key);
    return this.#leap() ?? start;
  }

  /** Records a skipped entry. Returns a position to jump to if a known stretch follows. */
  pass(key: Uint8Array): CursorStart | undefined {
    if (!this.#isUnderWay) this.#beginAt(this.#reverse ? successorOf(key) : copyBytes(key));
    this.#lastKey = key;
    this.#passed++;
    this.#looked++;
    // A known stretch may begin at any key. Search only when the count is a power of two: finding a stretch late is cheaper than searching
    // at every key.
    return (this.#looked & (this.#looked - 1)) === 0 ? this.#leap() : undefined;
  }

  /** Records the skipped keys as an empty stretch if there were enough. Call it when the scan returns an entry or ends. */
  end(): void {
    if (this.#looked > 0 && this.#passed >= MIN_SKIPPED) {
      const [start, place] = [this.#start, this.#catchUp()];
      const [low, high] = this.#reverse ? [place, start] : [start, place];
      this.#stretches?.note({ low: low ?? NO_BYTES, high, passed: this.#passed }, this.#moment);
    }
    this.#isUnderWay = false;
  }

  #beginAt(place: Boundary): void {
    this.#isUnderWay = true;
    this.#start = this.#place = place;
    this.#lastKey = undefined;
    this.#passed = this.#looked = 0;
  }

  #leap(): CursorStart | undefined {
    const stretch = this.#stretches?.from(this.#catchUp(), this.#reverse, this.#moment);
    if (stretch === undefined) return undefined;
    this.#passed += stretch.passed;
    this.#place = this.#reverse ? stretch.low : stretch.high;
    return { key: this.#place, inclusive: !this.#reverse, reverse: this.#reverse };
  }

  #catchUp(): Boundary {
    if (this.#lastKey !== undefined)
      this.#place = this.#reverse ? copyBytes(this.#lastKey) : successorOf(this.#lastKey);
    this.#lastKey = undefined;
    return this.#place;
  }
}
