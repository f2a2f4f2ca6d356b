/** What a scan passes on its way to the next entry that it shows, noted for other scans: see {@link EmptyStretches}. */

import { copyBytes } from '../base/bytes.ts';
import { behind } from '../entries/key-ranges.ts';
import type { CursorStart } from '../entries/versioned-entry.ts';
import type { Boundary, EmptyStretches, ScanMoment } from '../store/empty-stretches.ts';

/** To pass fewer takes no longer than to look up whether that is needed. */
const LEAST_PASSED = 32;

const NO_BYTES: Uint8Array = new Uint8Array(0);

export class Passage {
  readonly #stretches: EmptyStretches;
  readonly #moment: ScanMoment;
  readonly #reverse: boolean;
  #isUnderWay = false;
  /** Where it began, and where it is; `#lastKey`: what was passed since then. */
  #start: Boundary;
  #place: Boundary;
  #lastKey: Uint8Array | undefined;
  #passed = 0;
  /** Of the entries passed, those that were in no known stretch. */
  #looked = 0;

  constructor(stretches: EmptyStretches, moment: ScanMoment, reverse: boolean) {
    this.#stretches = stretches;
    this.#moment = moment;
    this.#reverse = reverse;
  }

  /** How many entries were passed since one was shown, without those that were leapt over. */
  get looked(): number {
    return this.#isUnderWay ? this.#looked : 0;
  }

  /** A scan begins here. Returns where its first entry can be. */
  begin(start: CursorStart): CursorStart {
    const { key, inclusive } = start;
    if (key === undefined) this.#beginAt(this.#reverse ? undefined : NO_BYTES);
    else this.#beginAt(inclusive === this.#reverse ? behind(key) : key);
    return this.#leap() ?? start;
  }

  /** An entry is not shown. Returns where the next one can be, if that is known to be further on. */
  pass(key: Uint8Array): CursorStart | undefined {
    if (!this.#isUnderWay) this.#beginAt(this.#reverse ? behind(key) : copyBytes(key));
    this.#lastKey = key;
    this.#passed++;
    this.#looked++;
    // A known stretch may begin at any key. To look for it at each would cost more than to find it a little late.
    return (this.#looked & (this.#looked - 1)) === 0 ? this.#leap() : undefined;
  }

  /** An entry is shown, or the scan is at its end. */
  end(): void {
    if (this.#looked > 0 && this.#passed >= LEAST_PASSED) {
      const [start, place] = [this.#start, this.#catchUp()];
      const [low, high] = this.#reverse ? [place, start] : [start, place];
      this.#stretches.note({ low: low ?? NO_BYTES, high, passed: this.#passed }, this.#moment);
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
    const stretch = this.#stretches.from(this.#catchUp(), this.#reverse, this.#moment);
    if (stretch === undefined) return undefined;
    this.#passed += stretch.passed;
    this.#place = this.#reverse ? stretch.low : stretch.high;
    return { key: this.#place, inclusive: !this.#reverse, reverse: this.#reverse };
  }

  #catchUp(): Boundary {
    if (this.#lastKey !== undefined) this.#place = this.#reverse ? copyBytes(this.#lastKey) : behind(this.#lastKey);
    this.#lastKey = undefined;
    return this.#place;
  }
}
