/** Accumulates the parts of a run's description that follow from its entries and range tombstones. */

import { compareBytes, copyBytes } from '../base/bytes.ts';
import { wholeBytes } from '../block-file/block.ts';
import type { KeyRange, RunEntry, ValuePointer } from '../entries/versioned-entry.ts';
import type { RunDescription } from '../ports/manifest.ts';

type Contents = Omit<RunDescription, 'number' | 'bytes' | 'footerChecksum' | 'firstSequence' | 'lastSequence'>;

export class RunSummary {
  #entries = 0;
  #tombstones = 0;
  #ranges = 0;
  #earliestDeadline = 0;
  #firstKey: Uint8Array | undefined;
  #lastKey: Uint8Array | undefined;
  #firstFrom: Uint8Array | undefined;
  #lastRange: KeyRange | undefined;
  readonly #references: Map<number, { values: number; bytes: number }> = new Map();

  /** The number of entries and range tombstones. */
  get size(): number {
    return this.#entries + this.#ranges;
  }

  /** Entries must come in key order. */
  add(entry: RunEntry): void {
    const { key, deadline, value } = entry;
    this.#firstKey ??= copyBytes(key);
    this.#lastKey = key;
    this.#entries++;
    if (value === undefined) {
      this.#tombstones++;
      return;
    }
    if (deadline !== 0 && (this.#earliestDeadline === 0 || deadline < this.#earliestDeadline)) {
      this.#earliestDeadline = deadline;
    }
    if (!(value instanceof Uint8Array)) this.#refer(value);
  }

  /** Ranges must come in key order. */
  addRange(range: KeyRange): void {
    this.#firstFrom ??= copyBytes(range.from);
    this.#lastRange = range;
    this.#ranges++;
  }

  /** Returns the accumulated description. The summary must not be empty. */
  describe(): Contents {
    const references = [...this.#references].map(([file, reference]) => ({ file, ...reference }));
    return {
      entries: this.#entries,
      tombstones: this.#tombstones,
      ranges: this.#ranges,
      earliestDeadline: this.#earliestDeadline,
      references: references.sort((left, right) => left.file - right.file),
      smallestKey: this.#smallestKey(),
      largestKey: this.#largestKey(),
    };
  }

  #refer(pointer: ValuePointer): void {
    let reference = this.#references.get(pointer.file);
    if (reference === undefined) this.#references.set(pointer.file, (reference = { values: 0, bytes: 0 }));
    reference.values++;
    reference.bytes += wholeBytes(pointer);
  }

  #smallestKey(): Uint8Array {
    const key = this.#firstKey;
    const from = this.#firstFrom;
    if (key === undefined || (from !== undefined && compareBytes(from, key) < 0)) return from as Uint8Array;
    return key;
  }

  #largestKey(): Uint8Array | undefined {
    const key = this.#lastKey;
    if (this.#lastRange === undefined) return copyBytes(key as Uint8Array);
    const { to } = this.#lastRange;
    if (to === undefined) return undefined;
    return copyBytes(key === undefined || compareBytes(key, to) < 0 ? to : key);
  }
}
