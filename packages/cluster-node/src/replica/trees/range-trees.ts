/**
 * Builds and holds the hash trees of all ranges of which this member has a copy, and lists their entries for repair and
 * purge.
 */
import { compareKeys, type Entry, listFrom, type Listing, type Query } from '@kv/anti-entropy';
import { hasIntentIn, type ScannedEntry } from '@kv/wire';
import type { Factory, Uses } from '../../base/basics.ts';
import { type Partitioning, partitioningOf } from '../../base/partitioning.ts';
import { numberOfRange, type Range, rangeNumbered } from '../../base/range.ts';
import { mayRunInBackground, rangesIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { Deletions } from '../ranges/deletions.ts';
import { keysOf, type RangeRecords, recordsIn } from '../ranges/range-records.ts';
import type { Watermarks } from '../ranges/watermarks.ts';
import type { StoredIntents } from '../ranges/stored-intents.ts';
import type { RangeTree } from './range-tree.ts';
import type { SavedTree } from './trees-file.ts';

interface TrackedRange {
  readonly range: Range;
  /** The numbering of `range`. A read that began before a split goes on in it. */
  readonly partitioning: Partitioning;
  readonly records: RangeRecords;
  readonly tree: RangeTree;
  /** The piece that is being added to the tree. */
  piece?: Promise<void> | undefined;
}

/** The result of one piece of a sweep. */
interface PurgeablePiece {
  /** The user's keys. */
  readonly purgeable: readonly Uint8Array[];
  /** The key after which to continue; `undefined` at the end of the range. */
  readonly through: Uint8Array | undefined;
}

/** Entries that are read in one time slice. */
const stepEntries = 256;
/** Entries in one piece of a build. Each piece seeks in all sorted runs, so it is much larger than a step. */
const pieceEntries = 4096;
/** A listing ends after it has examined this many entries, whether they match or not. */
const listedEntries = 10_000;

interface RangeTreesParts extends Uses<'engine' | 'failures' | 'options' | 'ready' | 'self' | 'slices'> {
  readonly deletions: Deletions;
  readonly storedIntents: StoredIntents;
  readonly strategies: { readonly rangeTree: Factory<typeof RangeTree> };
  readonly topology: () => PlacedTopology;
  readonly watermarks: Watermarks;
}

export class RangeTrees {
  readonly #parts: RangeTreesParts;
  readonly #trees = new Map<number, TrackedRange>();
  /** The ranges whose trees are not complete. */
  readonly #unbuilt = new Set<TrackedRange>();
  /** The trees whose ranges could not be read. */
  readonly #unreadable = new Set<RangeTree>();
  /** The trees whose rebuild waits for earlier writes to finish. */
  readonly #waiting = new Set<RangeTree>();
  #partitioning: Partitioning;

  /**
   * Construct it before the first write.
   * @param saved trees that match the storage now. The trees of all other ranges are built
   */
  constructor(parts: RangeTreesParts, saved: readonly SavedTree[] = []) {
    this.#parts = parts;
    this.#partitioning = partitioningOf(parts.topology().state);
    this.onTopology(parts.topology(), rangesIn(parts.topology()).map(numberOfRange));
    for (const each of saved) this.#load(each);
  }

  #load({ range, tree, hasDeletions, keys }: SavedTree): void {
    const { deletions, options } = this.#parts;
    const tracked = this.#trees.get(numberOfRange(range));
    if (tracked === undefined || keys === undefined || tree.levels !== options.repairTreeLevels) return;
    tracked.tree.load(tree, keys);
    this.#unbuilt.delete(tracked);
    if (hasDeletions) deletions.note(range);
  }

  /** Returns the trees that match the storage exactly. A range with intents is left out: its next build finds them. */
  toSave(): SavedTree[] {
    const { deletions, storedIntents } = this.#parts;
    const { ranges } = storedIntents;
    const settled = [...this.#trees.values()].filter(
      ({ range, tree }) => tree.isSettled && !ranges.has(numberOfRange(range)),
    );
    const needsSweep = (range: Range): boolean => deletions.has(range) || deletions.hasBarePromises(range);
    return settled.map(({ range, tree: { tree, keys } }) => ({ range, tree, keys, hasDeletions: needsSweep(range) }));
  }

  /**
   * Keeps a tree for exactly the ranges that this member holds or is receiving. New trees still have to be built.
   * @param changed the numbers of the ranges whose owners may have changed
   */
  onTopology(topology: PlacedTopology, changed: Iterable<number>): void {
    const { self, options, strategies } = this.#parts;
    const partitioning = partitioningOf(topology.state);
    const hasSplit = partitioning !== this.#partitioning;
    this.#partitioning = partitioning;
    if (hasSplit) for (const each of [this.#trees, this.#unbuilt, this.#unreadable]) each.clear();
    for (const number of changed) {
      const range = rangeNumbered(number);
      const keyspace = topology.keyspaceById(range.keyspaceId);
      const known = this.#trees.get(number);
      if (keyspace === undefined || !topology.holds(self, keyspace, range.partition)) {
        this.#trees.delete(number);
        if (known !== undefined) this.#unbuilt.delete(known);
      } else if (known === undefined) {
        const tracked = {
          range,
          partitioning,
          records: recordsIn(keyspace),
          tree: strategies.rangeTree(options.repairTreeLevels),
        };
        this.#trees.set(number, tracked);
        this.#unbuilt.add(tracked);
      }
    }
    // Writes that are under way report to the old trees, so the builds must wait for them.
    if (hasSplit) this.#afterEarlierWrites(Array.from(this.#trees.values(), ({ tree }) => tree)).catch(() => undefined);
  }

  /** Returns `undefined` if this member has no copy of the range. */
  of(range: Range): RangeTree | undefined {
    return this.#trees.get(numberOfRange(range))?.tree;
  }

  /**
   * Builds the next piece of any incomplete tree. Resolves to false if there is nothing to build. The tree of an
   * unreadable range stays incomplete, so that range is not compared with other owners.
   */
  async buildNext(): Promise<boolean> {
    for (const tracked of this.#unbuilt) if (this.#canBuild(tracked)) return this.buildRange(tracked.range);
    return false;
  }

  /** Like {@link buildNext}, for one range that a caller waits for. */
  async buildRange(range: Range): Promise<boolean> {
    const tracked = this.#trees.get(numberOfRange(range));
    if (tracked === undefined || !this.#canBuild(tracked)) return false;
    tracked.piece ??= this.#buildPiece(tracked).finally(() => (tracked.piece = undefined));
    await tracked.piece;
    return true;
  }

  /** Lets the next builds try the unreadable ranges again. */
  retryUnreadable(): void {
    this.#unreadable.clear();
  }

  /** Discards a tree that no longer matches the storage. Resolves when it can be built again. */
  async rebuild(range: Range): Promise<void> {
    const tracked = this.#trees.get(numberOfRange(range));
    if (tracked === undefined) return;
    const { tree } = tracked;
    tree.restart();
    this.#unbuilt.add(tracked);
    this.#unreadable.delete(tree);
    await this.#afterEarlierWrites([tree]);
  }

  async #afterEarlierWrites(trees: readonly RangeTree[]): Promise<void> {
    for (const tree of trees) this.#waiting.add(tree);
    try {
      // An empty batch finishes after all earlier writes.
      await this.#parts.engine.batch([]);
    } finally {
      for (const tree of trees) this.#waiting.delete(tree);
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
      // A rebuild has begun meanwhile, so the entries may be gone.
      if (tree.tree !== hashes) return;
      tree.count(
        found.map(({ key, meta }) => ({ key, version: records.versionIn(meta), hasValue: records.hasValue(meta) })),
      );
      if (this.of(range) === tree) this.#parts.deletions.noteAll(range, records, found);
      for (const { key, meta } of found) if (hasIntentIn(meta)) this.#parts.storedIntents.note({ ...range, key });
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
   * Lists entries of a range for an exchange, as they are stored at the call. It leaves out purgeable records, because
   * these must not spread to other owners.
   * @throws StorageError if the keys cannot be read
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
   * Returns the next purgeable keys of a range, and the last key examined. It notes the entries that can be purged
   * later.
   */
  async purgeableIn(range: Range, after: Uint8Array | undefined, limit: number): Promise<PurgeablePiece> {
    const tracked = this.#trees.get(numberOfRange(range));
    if (tracked === undefined) return { purgeable: [], through: undefined };
    const { deletions, watermarks } = this.#parts;
    const { watermark } = watermarks.of(range);
    const { records } = tracked;
    const isPurgeable = ({ meta }: ScannedEntry): boolean =>
      (records.dueMs(meta) ?? Infinity) <= watermark.ms && records.isPurgeable(meta, watermark);
    try {
      const found = await this.#read(tracked, after, limit);
      if (this.of(range) !== tracked.tree) return { purgeable: [], through: undefined };
      const kept = found.filter((entry) => !isPurgeable(entry));
      deletions.noteAll(range, records, kept);
      const through = found.length < limit ? undefined : found.at(-1)?.key;
      return { purgeable: found.filter(isPurgeable).map(({ key }) => key), through };
    } catch (error) {
      this.#readFailed(error);
      deletions.note(range);
      return { purgeable: [], through: undefined };
    }
  }

  /** A read that failed because the storage was closed is not damage. */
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
    { range, partitioning, records }: TrackedRange,
    after: Uint8Array | undefined,
    limit = Infinity,
  ): AsyncIterable<ScannedEntry[]> {
    const { engine, slices, topology } = this.#parts;
    const background = mayRunInBackground(topology(), range);
    const iterator = engine.iterator({
      ...keysOf(range, partitioning, records, after),
      limit,
      tombstones: true,
      values: false,
      background,
    });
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
