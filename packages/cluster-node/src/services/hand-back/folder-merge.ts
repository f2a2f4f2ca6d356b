/** One pass over the folder of a removed member: its copies and its hints, in all eventual keyspaces. */
import { StorageError } from '@kv/lsm-storage/core';
import { compareStamps } from '@kv/quorum';
import { type TopologyKeyspace, versionOfMeta } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { countBuckets } from '../../base/partitioning.ts';
import type { RemovedFolder } from '../../base/ports.ts';
import { isDeletion, type StoredRecord } from '../../base/record.ts';
import { versionedRecords } from '../../replica/ranges/range-records.ts';
import { anyDeadline, type FoundRecord, newestOf, recordsByKey } from '../backup/stored-records.ts';
import { type HandBackResult, type UnmergedKeyspace, UnmergedList, writeResult } from './hand-back-files.ts';
import type { MergeOutcome, MergeParts, mergeRecord, OldRecord } from './merge-record.ts';
import type { RemovedStore } from './removed-store.ts';

export interface FolderMergeParts extends MergeParts, Uses<'faults' | 'ready' | 'slices'> {
  readonly strategies: { readonly mergeRecord: typeof mergeRecord };
}

/** The records in flight. Higher: a large folder ends sooner. Lower: clients notice it less. */
const recordsAtOnce = 32;
const noBytes = new Uint8Array(0);

export class FolderMerge {
  readonly #parts: FolderMergeParts;
  readonly #folder: RemovedFolder;
  readonly #store: RemovedStore;
  readonly #list: UnmergedList;
  readonly #pause: () => Promise<void>;
  readonly #unmerged = new Map<number, UnmergedKeyspace>();
  #merged = 0;
  #unreadable: string | undefined;

  /** @param pause resolves when a step that failed may be tried again */
  constructor(parts: FolderMergeParts, folder: RemovedFolder, store: RemovedStore, pause: () => Promise<void>) {
    this.#parts = parts;
    this.#folder = folder;
    this.#store = store;
    this.#list = new UnmergedList(folder.fileSystem);
    this.#pause = pause;
  }

  /** The result so far. */
  get result(): HandBackResult {
    return { merged: this.#merged, unmerged: [...this.#unmerged.values()], unreadable: this.#unreadable };
  }

  /** Resolves once the result is durable. It never settles if the member stops first: the next start begins anew. */
  async run(): Promise<void> {
    const { topology } = this.#store;
    // On a full disk the removed member may have served a keyspace that its stored topology lacks.
    const known = [...topology.keyspaces, ...this.#parts.topology().state.keyspaces];
    for (const keyspace of new Map(known.map((each) => [each.id, each])).values()) {
      // A strong write is acknowledged only by a majority, and healing leaves a majority.
      if (keyspace.mode === 'strong') continue;
      for (let bucket = 0; bucket < countBuckets(topology); bucket += 1) await this.#mergeBucket(keyspace, bucket);
    }
    await this.#untilWritten(() => this.#list.finish());
    await this.#untilWritten(() => writeResult(this.#folder.fileSystem, this.result));
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#list.close(), this.#store.engine.close()]);
  }

  async #mergeBucket(keyspace: TopologyKeyspace, bucket: number): Promise<void> {
    const { engine, topology, watermarkOf } = this.#store;
    const unreadable = ({ error }: { readonly error: unknown }): void => this.#noteDamage(error);
    const from = { stores: [engine], keyspace, partitions: countBuckets(topology), unreadable };
    const keyspaceId = keyspace.id;
    let batch: OldRecord[] = [];
    let read = 0;
    for await (const { key, records } of recordsByKey(from, bucket, { values: false })) {
      const newest = newestOf(records, versionedRecords);
      const isShared =
        compareStamps(versionOfMeta(newest.meta), watermarkOf({ partition: bucket, keyspaceId, key })) <= 0;
      if (!isShared) batch.push({ keyspaceId, key, meta: newest.meta, read: () => this.#withValue(newest) });
      read += 1;
      if (read % recordsAtOnce > 0) continue;
      await this.#mergeBatch(keyspace, bucket, batch);
      batch = [];
    }
    await this.#mergeBatch(keyspace, bucket, batch);
  }

  async #mergeBatch(keyspace: TopologyKeyspace, bucket: number, batch: readonly OldRecord[]): Promise<void> {
    const { ready, slices } = this.#parts;
    const outcomes = await slices.do(() => Promise.all(batch.map((old) => this.#merge(keyspace, old))));
    // Reads fail once the member has stopped, and that must not be stored as damage. Nothing ends this pause.
    if (!ready()) await this.#pause();
    this.#merged += outcomes.filter((outcome) => outcome === 'merged').length;
    const unmerged = batch.filter((_, index) => outcomes[index] === 'unmerged');
    if (unmerged.length === 0) return;
    await this.#untilWritten(() => this.#list.append(unmerged.map((old) => ({ ...old, partition: bucket }))));
    const { id, name, conflict } = keyspace;
    this.#unmerged.set(id, { id, name, conflict, keys: (this.#unmerged.get(id)?.keys ?? 0) + unmerged.length });
  }

  /** Returns undefined if the record cannot be read. */
  async #merge(keyspace: TopologyKeyspace, old: OldRecord): Promise<MergeOutcome | undefined> {
    const { faults, strategies, topology } = this.#parts;
    try {
      while (topology().keyspaceById(keyspace.id) !== undefined) {
        const outcome = await strategies.mergeRecord(this.#parts, old);
        if (outcome !== 'retry') return outcome;
        faults.report('hand-back-waits', { because: 'too few owners of a key answer' });
        await this.#pause();
      }
    } catch (error) {
      this.#noteDamage(error);
      return undefined;
    }
    // Nobody wants the values of a dropped keyspace, but a restore ends with a rename that drops one. Names may have
    // changed before that, so any later rename counts.
    const mayBeRestored = topology().state.renames?.some(({ epoch }) => epoch > this.#store.topology.epoch) === true;
    return mayBeRestored && !isDeletion(old.meta) ? 'unmerged' : 'known';
  }

  async #withValue({ storageKey, meta }: FoundRecord): Promise<StoredRecord> {
    const entry = await this.#store.engine.getEntry(storageKey, anyDeadline);
    return { meta, value: entry?.value ?? noBytes };
  }

  #noteDamage(error: unknown): void {
    this.#unreadable ??= (error as Error).message;
  }

  /** A full disk must not cost the list: it is the only record of what the cluster lacks. */
  async #untilWritten(write: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await write();
      } catch (error) {
        // If the folder is gone, somebody has deleted it, and nothing is left to describe.
        if (error instanceof StorageError && error.code === 'NOT_FOUND') return;
        this.#parts.faults.report('hand-back-waits', { because: (error as Error).message });
        await this.#pause();
      }
    }
  }
}
