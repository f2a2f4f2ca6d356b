/**
 * The range tombstones of a memtable, fragmented at their bounds, so that the same ranges cover all keys between two
 * adjacent cuts:
 *
 *     sequence 7        ├───────────┤
 *     sequence 3   ├────────┤
 *     cuts         │    │   │       │
 *     stacks       3   7,3  7       –
 *
 * Sequences only rise, so a new range goes on top of the stacks that it covers, and stacks share their lower cells. A
 * range needs one cell for each cut that it covers. In return, a lookup is a single search.
 */

import { compareBytes } from '../base/bytes.ts';
import type { KeyRange } from './versioned-entry.ts';

/** A piece of a range tombstone that no newer one covers. */
export interface RangeFragment extends KeyRange {
  readonly sequence: number;
}

/** One cell in the stack of ranges that cover a fragment. The newest is on top. */
interface Cell {
  readonly sequence: number;
  readonly below: Cell | undefined;
}

/** The memory overhead of a cut (a boundary between fragments) and of a cell, excluding the key. */
const CUT_BYTES = 96;
const CELL_BYTES = 32;

export class RangeTombstones {
  /** The boundaries between fragments, in key order. The stack of each boundary applies up to the next one; the last stack has no end. */
  readonly #cuts: Uint8Array[] = [];
  readonly #stacks: (Cell | undefined)[] = [];
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#cuts.length === 0;
  }

  /** The memory used, including keys. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Adds a range tombstone. `to` is exclusive, or `undefined` for no end. Both keys are stored without a copy.
   * `sequence` must not be lower than in earlier calls.
   */
  add(from: Uint8Array, to: Uint8Array | undefined, sequence: number): void {
    if (to !== undefined && compareBytes(from, to) >= 0) return;
    const start = this.#cutAt(from);
    const end = to === undefined ? this.#cuts.length : this.#cutAt(to);
    for (let i = start; i < end; i++) this.#stacks[i] = { sequence, below: this.#stacks[i] };
    this.#bytes += (end - start) * CELL_BYTES;
  }

  /** Returns the sequence of the newest range up to `upTo` that covers the key, or 0 if there is none. */
  newestCovering(key: Uint8Array, upTo: number = Number.POSITIVE_INFINITY): number {
    return this.#newestAt(this.#firstCutAbove(key) - 1, upTo);
  }

  /**
   * Returns the fragment around `key` with its newest sequence up to `upTo`, or `undefined` if no range covers the key.
   */
  fragmentAt(key: Uint8Array, upTo: number): RangeFragment | undefined {
    const at = this.#firstCutAbove(key) - 1;
    const sequence = this.#newestAt(at, upTo);
    return sequence === 0 ? undefined : { from: this.#cuts[at] as Uint8Array, to: this.#cuts[at + 1], sequence };
  }

  /** Returns sorted, disjoint fragments, each with its newest sequence. */
  fragments(): RangeFragment[] {
    const fragments: RangeFragment[] = [];
    for (const [i, stack] of this.#stacks.entries()) {
      if (stack === undefined) continue;
      const { sequence } = stack;
      const from = this.#cuts[i] as Uint8Array;
      const to = this.#cuts[i + 1];
      const last = fragments.at(-1);
      if (last?.to === from && last.sequence === sequence) fragments.splice(-1, 1, { from: last.from, to, sequence });
      else fragments.push({ from, to, sequence });
    }
    return fragments;
  }

  /** Returns the newest sequence up to `upTo` in the stack of a cut, or 0. */
  #newestAt(cut: number, upTo: number): number {
    let cell = this.#stacks[cut];
    while (cell !== undefined && cell.sequence > upTo) cell = cell.below;
    return cell === undefined ? 0 : cell.sequence;
  }

  /** Returns the index of the cut at this key, and creates the cut if necessary. */
  #cutAt(key: Uint8Array): number {
    const above = this.#firstCutAbove(key);
    const before = this.#cuts[above - 1];
    if (before !== undefined && compareBytes(before, key) === 0) return above - 1;
    this.#cuts.splice(above, 0, key);
    this.#stacks.splice(above, 0, this.#stacks[above - 1]);
    this.#bytes += key.length + CUT_BYTES;
    return above;
  }

  #firstCutAbove(key: Uint8Array): number {
    let low = 0;
    let high = this.#cuts.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareBytes(this.#cuts[middle] as Uint8Array, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
