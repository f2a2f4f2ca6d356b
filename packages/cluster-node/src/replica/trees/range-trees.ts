/** The hash trees of all ranges of which this member has a copy, a range being one keyspace in one partition. */
import { compareKeys, type Entry, listFrom, type Listing, type Query } from '@kv/anti-entropy';
import type { ScannedEntry } from '@kv/wire';
import type { Factory, Uses } from '../../base/basics.ts';
import { numberOfRange, type Range, rangeNumbered } from '../../base/range.ts';
import { mayRunInBackground, rangesIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { Deletions } from '../ranges/deletions.ts';
import { type RangeRecords, recordsIn } from '../ranges/range-records.ts';
import type { Watermarks } from '../ranges/watermarks.ts';
import type { RangeTree } from './range-tree.ts';
import type { SavedTree } from './trees-file.ts';

interface TrackedRange {
  readonly range: Range;
  readonly records: RangeRecords;
  readonly tree: RangeTree;
  /** The piece that is being counted. */
  piece?: Promise<void> | undefined;
}

/** A piece of a look through a range. */
interface PurgeablePiece {
  /** The user's keys. */
  readonly purgeable: readonly Uint8Array[];
  /** Where to go on; `undefined`: it came to the end. */
  readonly through: Uint8Array | undefined;
}

/** Entries that are read in one time slice. */
const stepEntries = 256;
/** Entries that are counted together. Each piece seeks in all sorted runs, so it is much larger than a step. */
const pieceEntries = 4096;
/** A listing ends after it has looked at so many entries, wanted or not. */
const listedEntries = 10_000;

interface RangeTreesParts extends Uses<'engine' | 'failures' | 'options' | 'ready' | 'self' | 'slices'> {
  readonly deletions: Deletions;
  readonly strategies: { readonly rangeTree: Factory<typeof RangeTree> };
  readonly topology: () => PlacedTopology;
  readonly watermarks: Watermarks;
}

export class RangeTrees {
  readonly #parts: RangeTreesParts;
  readonly #trees = new Map<number, TrackedRange>();
  /** The ranges whose trees are not complete. */
  readonly #unbuilt = new Set<TrackedRange>();
  /** What of their ranges is stored could not be read. */
  readonly #unreadable = new Set<RangeTree>();
  /** To be counted from the beginning, once what was being written is. */
  readonly #waiting = new Set<RangeTree>();

  /**
   * To be made before the first write.
   * @param saved trees that count what is stored now; the other ranges are counted
   */
  constructor(parts: RangeTreesParts, saved: readonly SavedTree[] = []) {
    this.#parts = parts;
    this.onTopology(parts.topology(), rangesIn(parts.topology()).map(numberOfRange));
    for (const each of saved) this.#load(each);
  }

  #load({ range, tree, hasDeletions }: SavedTree): void {
    const { deletions, options } = this.#parts;
    const tracked = this.#trees.get(numberOfRange(range));
    if (tracked === undefined || tree.levels !== options.repairTreeLevels) return;
    tracked.tree.load(tree);
    this.#unbuilt.delete(tracked);
    // A write does not note a mere promise, which can be purged too. Only a look through the range finds these.
    if (hasDeletions || tracked.records.areRegisters) deletions.note(range);
  }

  /** The trees that count exactly what is stored of their ranges. */
  toSave(): SavedTree[] {
    const { deletions } = this.#parts;
    const settled = [...this.#trees.values()].filter(({ tree }) => tree.isSettled);
    return settled.map(({ range, tree: { tree } }) => ({ range, tree, hasDeletions: deletions.has(range) }));
  }

  /**
   * Keeps a tree for each range that this member has or is getting, and no other. What is new is to be counted.
   * @param changed numbers of the ranges that may have other copies than before
   */
  onTopology(topology: PlacedTopology, changed: Iterable<number>): void {
    const { self, options, strategies } = this.#parts;
    for (const number of changed) {
      const range = rangeNumbered(number);
      const keyspace = topology.keyspaceById(range.keyspaceId);
      const known = this.#trees.get(number);
      if (keyspace === undefined || !topology.holds(self, keyspace, range.partition)) {
        this.#trees.delete(number);
        if (known !== undefined) this.#unbuilt.delete(known);
      } else if (known === undefined) {
        const tracked = { range, records: recordsIn(keyspace), tree: strategies.rangeTree(options.repairTreeLevels) };
        this.#trees.set(number, tracked);
        this.#unbuilt.add(tracked);
      }
    }
  }

  /** `undefined` where this member has no copy. */
  of(range: Range): RangeTree | undefined {
    return this.#trees.get(numberOfRange(range))?.tree;
  }

  /**
   * Counts a little more of what was stored before this member started. False: everything is counted that can be read;
   * a range in which something cannot stays uncounted, and so is not compared with anybody.
   */
  async buildNext(): Promise<boolean> {
    for (const tracked of this.#unbuilt) if (this.#canBuild(tracked)) return this.buildRange(tracked.range);
    return false;
  }

  /** As {@link buildNext}, of one range: somebody waits for it. */
  async buildRange(range: Range): Promise<boolean> {
    const tracked = this.#trees.get(numberOfRange(range));
    if (tracked === undefined || !this.#canBuild(tracked)) return false;
    tracked.piece ??= this.#buildPiece(tracked).finally(() => (tracked.piece = undefined));
    await tracked.piece;
    return true;
  }

  /** What could not be read may be readable now: the next scans try it once more. */
  retryUnreadable(): void {
    this.#unreadable.clear();
  }

  /** What is stored of the range is not what was counted any more. Resolves when the next scans can count it again. */
  async rebuild(range: Range): Promise<void> {
    const tracked = this.#trees.get(numberOfRange(range));
    if (tracked === undefined) return;
    const { tree } = tracked;
    tree.restart();
    this.#unbuilt.add(tracked);
    this.#unreadable.delete(tree);
    this.#waiting.add(tree);
    try {
      // Behind all writes that were decided before.
      await this.#parts.engine.batch([]);
    } finally {
      this.#waiting.delete(tree);
    }
  }

  #canBuild({ tree }: TrackedRange): boolean {
    return !tree.complete && !this.#unreadable.has(tree) && !this.#waiting.has(tree);
  }

  async #buildPiece(tracked: TrackedRange): Promise<void> {
    const { tree, range, records } = tracked;
    const { tree: hashes } = tree;
    tree.beginReading();
    try {
      const found = await this.#read(tracked, tree.scanned, pieceEntries);
      // A recount has begun meanwhile, so the entries may be gone.
      if (tree.tree !== hashes) return;
      tree.count(found.map(({ key, meta }) => ({ key, version: records.versionIn(meta) })));
      const isKept = this.of(range) === tree;
      if (isKept && found.some(({ meta }) => records.mayBecomePurgeable(meta))) this.#parts.deletions.note(range);
      if (found.length === pieceEntries) return;
      tree.finish();
      this.#unbuilt.delete(tracked);
    } catch (error) {
      this.#readFailed(error);
      if (tree.tree === hashes) this.#unreadable.add(tree);
    } finally {
      tree.endReading();
    }
  }

  /**
   * Lists entries of a range for an exchange, as they are stored at the call. It leaves out records that are spent: no owner must get
   * these from another.
   * @throws StorageError when the keys cannot be read
   */
  async list(range: Range, query: Query): Promise<Listing> {
    const tracked = this.#trees.get(numberOfRange(range));
    const entries: Entry[] = [];
    if (tracked === undefined) return { entries, through: undefined };
    const { records } = tracked;
    const { watermark } = this.#parts.watermarks.of(range);
    let looked = 0;
    for await (const step of this.#steps(tracked, query.after)) {
      const live = step.flatMap(({ key, meta }) => {
        const version = records.versionIn(meta);
        return version === undefined || records.isPurgeable(meta, watermark) ? [] : { key, version };
      });
      const { entries: found, through } = listFrom(live, { ...query, limit: query.limit - entries.length });
      entries.push(...found);
      if (through !== undefined) return { entries, through };
      const { key: last } = step.at(-1) as ScannedEntry;
      if (query.through !== undefined && compareKeys(last, query.through) >= 0) break;
      looked += step.length;
      if (looked >= listedEntries) return { entries, through: last };
    }
    return { entries, through: undefined };
  }

  /**
   * Returns the next entries of a range that no longer count, and the key up to which it has looked. If other entries may be purged later,
   * it notes that the range holds deletions.
   */
  async purgeableIn(range: Range, after: Uint8Array | undefined, limit: number): Promise<PurgeablePiece> {
    const tracked = this.#trees.get(numberOfRange(range));
    if (tracked === undefined) return { purgeable: [], through: undefined };
    const { deletions, watermarks } = this.#parts;
    const { watermark } = watermarks.of(range);
    const { records } = tracked;
    const isPurgeable = ({ meta }: ScannedEntry): boolean => records.isPurgeable(meta, watermark);
    try {
      const found = await this.#read(tracked, after, limit);
      if (this.of(range) !== tracked.tree) return { purgeable: [], through: undefined };
      if (found.some((entry) => !isPurgeable(entry) && records.mayBecomePurgeable(entry.meta))) deletions.note(range);
      const through = found.length < limit ? undefined : found.at(-1)?.key;
      return { purgeable: found.filter(isPurgeable).map(({ key }) => key), through };
    } catch (error) {
      this.#readFailed(error);
      deletions.note(range);
      return { purgeable: [], through: undefined };
    }
  }

  /** A read that the closing of the storage has ended is no damage. */
  #readFailed(error: unknown): void {
    if (this.#parts.ready()) this.#parts.failures.readFailed(error);
  }

  async #read(tracked: TrackedRange, after: Uint8Array | undefined, limit: number): Promise<ScannedEntry[]> {
    const entries: ScannedEntry[] = [];
    for await (const step of this.#steps(tracked, after, limit)) entries.push(...step);
    return entries;
  }

  /**
   * Reads keys and metas without values, all as they are stored when the first step begins. No step is empty. Tombstones are included: a
   * deletion is a version like any other.
   */
  async *#steps(
    { range, records }: TrackedRange,
    after: Uint8Array | undefined,
    limit = Infinity,
  ): AsyncIterable<ScannedEntry[]> {
    const { engine, slices, topology } = this.#parts;
    const { gte, lt } = records.rangeOf(range);
    const begin = after === undefined ? { gte } : { gt: records.storageKey(range, after) };
    const background = mayRunInBackground(topology(), range);
    const iterator = engine.iterator({ ...begin, lt, limit, tombstones: true, values: false, background });
    try {
      for (;;) {
        const step = await slices.do(() => iterator.takeMany(stepEntries));
        if (step.length === 0) return;
        yield step.map(({ key, meta }) => ({ key: records.keyIn(key), meta }));
      }
    } finally {
      iterator.close();
    }
  }
}
