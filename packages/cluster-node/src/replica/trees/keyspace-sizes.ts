/**
 * Estimates the size of each keyspace from this member's own ranges, without a scan and without messages. The hash
 * trees count the keys. The storage engine measures what it has flushed, and new keys are added up until it does.
 */
import type { TopologyKeyspace } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { Range, RecordKey } from '../../base/range.ts';
import type { Service } from '../../cluster/service.ts';
import { ownersIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { recordsIn } from '../ranges/range-records.ts';
import type { RangeTrees } from './range-trees.ts';

/** An estimate for the whole keyspace, of which the member may hold only a part. */
export interface KeyspaceSize {
  readonly keyspace: string;
  /** Expired values count until they are removed. */
  readonly keys: number;
  /** What one copy takes in storage. Replaced and deleted values count until they are compacted. */
  readonly bytes: number;
}

interface SizeParts extends Uses<'clock' | 'engine' | 'failures' | 'options' | 'ready' | 'self' | 'slices'> {
  readonly topology: () => PlacedTopology;
  readonly trees: RangeTrees;
}

type CountedRange = Range & { readonly keys: number };

/** The most ranges of a keyspace that are measured. Higher: more exact if sizes vary. Lower: fewer reads of indexes. */
const sampledRanges = 32;
/** Stands for all keyspaces: what the engine has replayed from its log may belong to any. */
const anyKeyspace = 0;

export class KeyspaceSizes implements Service {
  readonly #parts: SizeParts;
  /** The bytes of this member's ranges in sorted runs and value files, by the id of the keyspace. */
  #flushed = new Map<number, number>();
  /** The bytes of the keys that were created since. */
  readonly #unflushed = new Map<number, number>();
  /** Describes the files and the ranges that were measured last. */
  #measured = '';
  /** In monotonic milliseconds. Infinite during a measurement. */
  #dueAt = 0;

  constructor(parts: SizeParts) {
    this.#parts = parts;
    this.#unflushed.set(anyKeyspace, parts.engine.stats().memtableBytes);
  }

  /** Call it when a key without a value gets one. */
  created({ keyspaceId, key }: RecordKey, meta: Uint8Array, value: Uint8Array | undefined): void {
    const bytes = key.length + meta.length + (value?.length ?? 0);
    this.#unflushed.set(keyspaceId, (this.#unflushed.get(keyspaceId) ?? 0) + bytes);
  }

  /** Leaves out a keyspace of which this member has counted no range. Returns undefined if estimates are turned off. */
  estimate(): KeyspaceSize[] | undefined {
    const { options, topology } = this.#parts;
    if (!Number.isFinite(options.sizeIntervalMs)) return undefined;
    const { keyspaces, partitions } = topology().state;
    const counted = keyspaces.map((keyspace) => ({ keyspace, ranges: this.#countedRanges(keyspace) }));
    const allKeys = counted.reduce((sum, { ranges }) => sum + keysIn(ranges), 0);
    return counted.flatMap(({ keyspace: { id, name }, ranges }) => {
      if (ranges.length === 0) return [];
      const keys = keysIn(ranges);
      const replayed = ((this.#unflushed.get(anyKeyspace) ?? 0) * keys) / allKeys;
      const bytes = keys === 0 ? 0 : (this.#flushed.get(id) ?? 0) + (this.#unflushed.get(id) ?? 0) + replayed;
      const scale = partitions / ranges.length;
      return { keyspace: name, keys: Math.round(keys * scale), bytes: Math.round(bytes * scale) };
    });
  }

  tick(): void {
    const { clock, failures, options, ready } = this.#parts;
    if (!Number.isFinite(options.sizeIntervalMs) || clock.monotonicMs() < this.#dueAt) return;
    this.#dueAt = Number.POSITIVE_INFINITY;
    void this.#measure()
      .catch((error: unknown) => ready() && failures.readFailed(error))
      .finally(() => (this.#dueAt = clock.monotonicMs() + options.sizeIntervalMs));
  }

  async #measure(): Promise<void> {
    const { engine, topology } = this.#parts;
    const { runBytes, valueBytes, memtableBytes } = engine.stats();
    const counted = topology().state.keyspaces.map((keyspace) => ({ keyspace, ranges: this.#countedRanges(keyspace) }));
    const state = [runBytes, valueBytes, ...counted.map(({ ranges }) => ranges.length)].join();
    if (state === this.#measured) return;
    const before = [...this.#unflushed];
    const flushed = new Map<number, number>();
    for (const { keyspace, ranges } of counted) flushed.set(keyspace.id, await this.#flushedBytes(keyspace, ranges));
    this.#flushed = flushed;
    this.#measured = state;
    // Of the new keys, only as much is still unflushed as the memtables hold.
    const keptShare = Math.min(
      1,
      memtableBytes /
        Math.max(
          1,
          before.reduce((sum, [, bytes]) => sum + bytes, 0),
        ),
    );
    for (const [id, bytes] of before) {
      if (id !== anyKeyspace && topology().keyspaceById(id) === undefined) this.#unflushed.delete(id);
      else this.#unflushed.set(id, (this.#unflushed.get(id) ?? 0) - bytes * (1 - keptShare));
    }
  }

  async #flushedBytes(keyspace: TopologyKeyspace, ranges: readonly CountedRange[]): Promise<number> {
    const { engine, slices } = this.#parts;
    const used = ranges.filter(({ keys }) => keys > 0);
    const sample = used.filter((_, index) => index % Math.ceil(used.length / sampledRanges) === 0);
    let bytes = 0;
    for (const range of sample) {
      const { gte, lt } = recordsIn(keyspace).rangeOf(range);
      bytes += await slices.do(() => engine.estimateBytes(gte, lt));
    }
    return bytes === 0 ? 0 : (bytes * keysIn(used)) / keysIn(sample);
  }

  /** Ranges that this member is still receiving are left out, and so are those whose trees are being built. */
  #countedRanges({ id: keyspaceId }: TopologyKeyspace): CountedRange[] {
    const { self, topology, trees } = this.#parts;
    const ranges: CountedRange[] = [];
    for (let partition = 0; partition < topology().state.partitions; partition++) {
      const range = { partition, keyspaceId };
      const tree = trees.of(range);
      if (tree?.complete !== true || !ownersIn(topology(), range).includes(self)) continue;
      ranges.push({ partition, keyspaceId, keys: tree.keys });
    }
    return ranges;
  }
}

const keysIn = (ranges: readonly CountedRange[]): number => ranges.reduce((sum, { keys }) => sum + keys, 0);
