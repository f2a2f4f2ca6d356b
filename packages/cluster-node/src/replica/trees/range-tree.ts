/**
 * The hash tree of one keyspace in one partition, in step with what this member stores of it. Each durable write changes
 * it by what was there before and what is there now. What was there when the member started is counted by a scan in
 * pieces, beside the writes: a key counts as soon as the scan has passed it, and a write of a key that the scan has not
 * come to is left to it.
 */
import { compareKeys, HashTree } from '@kv/anti-entropy';
import { copyBytes } from '@kv/wire';

/** What one write does to a key: as trees count versions, `undefined` where there is none. */
export interface VersionChange {
  readonly before: Uint8Array | undefined;
  readonly after: Uint8Array | undefined;
}

/** A key that is written while the range is counted. */
interface WrittenKey {
  readonly key: Uint8Array;
  /** The version after the last write that was told. The scan counts this one, whatever it has read. */
  version: Uint8Array | undefined;
  /** Writes that were decided and not told yet. */
  writes: number;
}

/** Whether a write was noted when it was decided, to be given back when it is over. */
export type WriteNote = boolean;

export class RangeTree {
  /** Replaced by each {@link RangeTree.restart}. */
  tree: HashTree;
  /** Whether the tree counts everything that is stored. */
  complete = false;
  /** The last key that the scan has counted: the scan continues behind it. `undefined`: the scan has not begun. */
  scanned: Uint8Array | undefined;
  readonly #levels: number;
  /**
   * The scan cannot know whether it has read these keys before or after their writes: the writes are not told yet, or were told while
   * the scan was reading.
   */
  readonly #written = new Map<string, WrittenKey>();
  #isReading = false;
  #pendingWrites = 0;

  constructor(levels: number) {
    this.#levels = levels;
    this.tree = new HashTree({ levels });
  }

  /** True if the tree counts all that is stored, and no write is under way. */
  get isSettled(): boolean {
    return this.complete && this.#pendingWrites === 0;
  }

  /** Takes a tree that counts all that is stored, in place of a scan. Call it before the first write. */
  load(tree: HashTree): void {
    this.tree = tree;
    this.complete = true;
  }

  /**
   * Counts from the beginning, for what is stored is not what was counted. The scan may go on only once all writes that were
   * decided before are over: those were not noted.
   */
  restart(): void {
    this.tree = new HashTree({ levels: this.#levels });
    this.complete = false;
    this.scanned = undefined;
  }

  /** A write was decided; `written` must follow once it is durable, or `notWritten`, with what this returned. */
  writing(key: Uint8Array, before: Uint8Array | undefined): WriteNote {
    this.#pendingWrites += 1;
    if (this.complete) return false;
    const name = nameOf(key);
    const known = this.#written.get(name);
    if (known === undefined) this.#written.set(name, { key: copyBytes(key), version: before, writes: 1 });
    else known.writes += 1;
    return true;
  }

  /** A write that was decided is durable. Writes of one key are told in the order in which they were decided. */
  written(key: Uint8Array, { before, after }: VersionChange, note: WriteNote): void {
    this.#pendingWrites -= 1;
    if (note) this.#endNoted(key).version = after;
    if (this.#covers(key)) this.tree.replace(key, before, after);
  }

  /**
   * A write that was decided came to nothing, as did every later one of the key that was decided meanwhile: the engine
   * refuses them together.
   */
  notWritten(key: Uint8Array, note: WriteNote): void {
    this.#pendingWrites -= 1;
    if (note) this.#endNoted(key);
  }

  /**
   * The scan begins to read its next entries, as they are stored now. Writes may be told before it calls {@link count} with them, and
   * then {@link endReading}.
   */
  beginReading(): void {
    this.#isReading = true;
  }

  endReading(): void {
    this.#isReading = false;
    for (const [name, { writes }] of this.#written) if (writes === 0) this.#written.delete(name);
  }

  /** The scan found what is stored under the next keys, in byte order; what has no version does not count. */
  count(entries: readonly { readonly key: Uint8Array; readonly version: Uint8Array | undefined }[]): void {
    const last = entries.at(-1)?.key;
    if (last === undefined) return;
    for (const { key, version } of entries) {
      if (this.#written.size === 0 || !this.#written.has(nameOf(key))) this.tree.replace(key, undefined, version);
    }
    this.#addWrittenKeys(last);
    this.scanned = last;
  }

  /** The scan found no more entries. */
  finish(): void {
    this.#addWrittenKeys(undefined);
    this.complete = true;
  }

  /** Counts the written keys that the scan now passes, whether it has seen them or not. `undefined`: up to the end of the range. */
  #addWrittenKeys(through: Uint8Array | undefined): void {
    for (const { key, version: counted } of this.#written.values()) {
      const isPassed = !this.#covers(key) && (through === undefined || compareKeys(key, through) <= 0);
      if (isPassed) this.tree.replace(key, undefined, counted);
    }
  }

  #covers(key: Uint8Array): boolean {
    return this.complete || (this.scanned !== undefined && compareKeys(key, this.scanned) <= 0);
  }

  #endNoted(key: Uint8Array): WrittenKey {
    const name = nameOf(key);
    const written = this.#written.get(name) as WrittenKey;
    written.writes -= 1;
    if (written.writes === 0 && !this.#isReading) this.#written.delete(name);
    return written;
  }
}

/** One character for each byte: equal for equal keys. */
function nameOf(key: Uint8Array): string {
  return String.fromCharCode.apply(null, key as unknown as number[]);
}
