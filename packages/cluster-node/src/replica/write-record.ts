/** Writes a record, updates the hash tree and the deletion tracking of its range, and tells its watchers. */
import { compareKeys } from '@kv/anti-entropy';
import type { ApplyOptions, Decide, Offered, StorageEngine } from '@kv/lsm-storage/core';
import type { Refusal } from '@kv/wire';
import type { Uses } from '../base/basics.ts';
import { partitioningOf } from '../base/partitioning.ts';
import type { RecordKey } from '../base/range.ts';
import type { WriteFailure } from '../base/storage-failures.ts';
import type { PlacedTopology } from '../cluster/topology/topology.ts';
import type { Journals } from './watch/journals.ts';
import type { KeySignals } from './watch/key-signals.ts';
import { signalOf } from './watch/signal-of.ts';
import type { Deletions } from './ranges/deletions.ts';
import type { RangeRecords } from './ranges/range-records.ts';
import type { Watermarks } from './ranges/watermarks.ts';
import type { KeyspaceSizes } from './trees/keyspace-sizes.ts';
import type { VersionChange, WriteNote } from './trees/range-tree.ts';
import type { RangeTrees } from './trees/range-trees.ts';

interface WriterParts extends Uses<'failures'> {
  readonly deletions: Deletions;
  readonly journals?: Pick<Journals, 'of'>;
  readonly keySignals?: Pick<KeySignals, 'written'>;
  readonly sizes?: Pick<KeyspaceSizes, 'created'>;
  readonly topology: () => PlacedTopology;
  readonly trees: RangeTrees;
  readonly engine: Pick<StorageEngine, 'apply'>;
}

const noBytes = new Uint8Array(0);

/** All fields are required, so that every write has the same shape and V8 does not deoptimise the storage engine. */
export type Offer = Required<Offered>;

/** The offer for a write whose decision builds the record itself. */
export const emptyOffer: Offer = { meta: noBytes, value: undefined, deadline: undefined, makesRoom: undefined };

export interface RecordWrite {
  readonly offer: Offer;
  /**
   * Called when the present record has been read. Other requests may run first, but the writes of one key keep their
   * order.
   */
  readonly decide: Decide;
  readonly read: ApplyOptions;
  /** Called with the key's resulting meta, when that is durable. */
  readonly written: (meta: Uint8Array) => void;
  readonly failed: (failure: WriteFailure) => void;
  /** Called if the decision threw {@link Declined}. */
  readonly declined?: (refusal: Refusal) => void;
}

/** A decision throws this to refuse the write. */
export class Declined extends Error {
  readonly refusal: Refusal;

  constructor(refusal: Refusal) {
    super(refusal.message);
    this.refusal = refusal;
  }
}

export function writeRecord(
  { deletions, engine, failures, journals, keySignals, sizes, topology, trees }: WriterParts,
  records: RangeRecords,
  requested: RecordKey,
  { offer, decide, read, written, failed, declined }: RecordWrite,
): void {
  const partitioning = partitioningOf(topology().state);
  const recordKey = partitioning.renumbered(requested);
  const tree = trees.of(recordKey);
  let change: VersionChange | undefined;
  let note: WriteNote = false;
  let dueMs: number | undefined;
  let addedPromises = 0;
  const journal = journals?.of(recordKey);
  /** The position of the write's entry in the journal, or 0. */
  let position = 0;
  const decideAndNote: Decide = (current, incoming, currentValue) => {
    const decision = decide(current, incoming, currentValue);
    if (decision === 'keep') return decision;
    const next = decision === 'replace' ? incoming : decision.meta;
    const before = current === undefined || current.length === 0 ? undefined : records.versionIn(current);
    const after = next.length === 0 ? undefined : records.versionIn(next);
    if (compareKeys(before ?? noBytes, after ?? noBytes) !== 0) {
      const hadValue = current !== undefined && before !== undefined && records.hasValue(current);
      const hasValue = after !== undefined && records.hasValue(next);
      change = { before, after, hadValue, hasValue };
      note = tree?.writing(recordKey.key, before, hadValue) ?? false;
      if (hasValue && !hadValue) sizes?.created(recordKey, next, (decision === 'replace' ? offer : decision).value);
    }
    // A bare promise does not count as a deletion, although it can be purged too: an accept usually follows at once.
    addedPromises = Number(next.length > 0 && after === undefined) - Number(!!current?.length && before === undefined);
    dueMs = after === undefined ? undefined : records.dueMs(next);
    return decision;
  };
  const applied = ({ meta }: { readonly meta: Uint8Array }): void => {
    failures.freeSpace.checkRecovery();
    if (change !== undefined) tree?.written(recordKey.key, change, note);
    // Not earlier: a sweep that begins before this moment clears the notes of the range, and may not see the record.
    if (dueMs !== undefined) deletions.note(recordKey, dueMs);
    if (addedPromises !== 0) deletions.countBarePromises(recordKey, addedPromises);
    if (position > 0) journal?.written(position);
    if (change?.after !== undefined) keySignals?.written(recordKey, records, meta);
    written(meta);
  };
  const notApplied = (error: unknown): void => {
    if (change !== undefined) tree?.notWritten(recordKey.key, note);
    if (position > 0) journal?.refused(position);
    if (error instanceof Declined) declined?.(error.refusal);
    else failures.writeFailed(error, failed);
  };
  const options = journal && {
    needs: read.needs,
    deadlineMs: read.deadlineMs,
    flow: read.flow,
    background: read.background,
    // Promises and purges change nothing that a reader sees.
    alongside(meta: Uint8Array) {
      const entry = change?.after && journal.append(signalOf(recordKey.key, records, meta));
      position = entry?.position ?? 0;
      return entry;
    },
  };
  engine
    .apply(records.storageKey(partitioning.inBucket(recordKey), recordKey.key), offer, decideAndNote, options ?? read)
    .then(applied, notApplied);
}

/**
 * Removes a record that can be erased, by an ordinary write. Resolves to false if the record stays, or a newer one has
 * replaced it.
 */
export function purgeRecord(
  parts: WriterParts & Uses<'counters'> & { readonly watermarks: Watermarks },
  records: RangeRecords,
  recordKey: RecordKey,
): Promise<boolean> {
  let isPurged = false;
  const decide: Decide = (current, _, currentValue) => {
    const { watermark } = parts.watermarks.of(recordKey);
    isPurged = current !== undefined && records.canErase(current, watermark, currentValue);
    return isPurged ? emptyOffer : 'keep';
  };
  return new Promise((done) => {
    const written = (): void => {
      if (isPurged) parts.counters.deletionsPurged += 1;
      done(isPurged);
    };
    const read = { needs: records.areRegisters ? 'value' : 'meta', background: true } as const;
    writeRecord(parts, records, recordKey, { offer: emptyOffer, decide, read, written, failed: () => done(false) });
  });
}
