/** A cursor over a memtable as of a sequence. It stays valid while the memtable grows. */

import { compareBytes } from '../base/bytes.ts';
import type { CursorStart, VersionedEntry } from '../entries/versioned-entry.ts';
import type { EntryWalk } from './entry-walk.ts';
import { type Memtable, RANGE_DELETED, UNKNOWN } from './memtable.ts';

const NO_BYTES: Uint8Array = new Uint8Array(0);

export class MemtableCursor {
  readonly #memtable: Memtable;
  readonly #upTo: number;
  readonly #walk: EntryWalk;
  readonly #reverse: boolean;
  #current: VersionedEntry | undefined;
  #isDeletedByRange = false;

  constructor(memtable: Memtable, start: CursorStart, upTo: number) {
    this.#memtable = memtable;
    this.#upTo = upTo;
    this.#reverse = start.reverse;
    this.#walk = memtable.walk(start.reverse);
    this.#walk.goTo(start.key, start.inclusive);
    this.#step();
  }

  /** The key is a copy; meta and value are views of the memtable's memory. `undefined` at the end. */
  get current(): VersionedEntry | undefined {
    return this.#current;
  }

  get key(): Uint8Array | undefined {
    return this.#current?.key;
  }

  advance(): void {
    if (this.#current === undefined) return;
    this.#walk.resumeFrom(this.#current.key);
    if (this.#isDeletedByRange) this.#passDeleted(this.#current.key);
    this.#step();
  }

  /** Behaves like `RunCursor.seek`. */
  seek(key: Uint8Array | undefined): void {
    if (this.#current === undefined) return;
    if (key === undefined) {
      this.#current = undefined;
    } else if (compareBytes(key, this.#current.key) * (this.#reverse ? -1 : 1) > 0) {
      this.#walk.goTo(key, true);
      this.#step();
    }
  }

  /** Skips the further keys that the same range tombstone deletes, so that the cursor yields only one tombstone for them all. */
  #passDeleted(key: Uint8Array): void {
    const fragment = this.#memtable.ranges.fragmentAt(key, this.#upTo);
    if (fragment === undefined) return;
    this.#walk.pass(fragment, (first) => this.#memtable.isOlder(first, this.#upTo, fragment.sequence));
  }

  /** Moves to the next key that has a version as of the sequence. A key deleted by a range appears as a tombstone. */
  #step(): void {
    const memtable = this.#memtable;
    let first = this.#walk.next();
    let entry = UNKNOWN;
    while (first >= 0 && (entry = memtable.newestOf(first, this.#upTo)) === UNKNOWN) first = this.#walk.next();
    this.#isDeletedByRange = entry === RANGE_DELETED;
    if (first < 0) this.#current = undefined;
    else if (entry !== RANGE_DELETED) this.#current = memtable.entries.entry(entry);
    else this.#current = { key: memtable.entries.key(first), meta: NO_BYTES, deadline: 0, value: undefined };
  }
}
