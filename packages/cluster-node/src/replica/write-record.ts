/** Writes a record, updates the hash tree and the deletion tracking of its range, and tells its watchers. */
import { compareKeys } from '@kv/anti-entropy';
import type { ApplyOptions, Decide, Offered, StorageEngine } from '@kv/lsm-storage/core';
import type { KeySignal, Refusal } from '@kv/wire';
import type { Uses } from '../base/basics.ts';
import { partitioningOf } from '../base/partitioning.ts';
import type { RecordKey } from '../base/range.ts';
import type { WriteFailure } from '../base/storage-failures.ts';
import type { PlacedTopology } from '../cluster/topology/topology.ts';
import type { DeadlineIndex, IndexChange, LoggedEntry } from './watch/deadline-index.ts';
import type { DeadlineIndexes } from './watch/deadline-indexes.ts';
import type { Journal } from './watch/journal.ts';
import type { Journals } from './watch/journals.ts';
import type { KeySignals } from './watch/key-signals.ts';
import { signalOf } from './watch/signal-of.ts';
import type { ChangeLogs } from './ranges/change-logs.ts';
import type { PurgeCandidates } from './ranges/purge-candidates.ts';
import type { RangeRecords } from './ranges/range-records.ts';
import type { Watermarks } from './ranges/watermarks.ts';
import type { KeyspaceSizes } from './trees/keyspace-sizes.ts';
import type { RangeTree, VersionChange, WriteNote } from './trees/range-tree.ts';
import type { RangeTrees } from './trees/range-trees.ts';

export interface WriterParts extends Uses<'failures'> {
  readonly changeLogs?: Pick<ChangeLogs, 'note'>;
  readonly deadlines?: Pick<DeadlineIndexes, 'of'>;
  readonly deletions: PurgeCandidates;
  readonly journals?: Pick<Journals, 'of'>;
  readonly keySignals?: Pick<KeySignals, 'written'>;
  readonly sizes?: Pick<KeyspaceSizes, 'created'>;
  readonly topology: () => PlacedTopology;
  readonly trees: RangeTrees;
  readonly engine: Pick<StorageEngine, 'apply'>;
}

const noBytes = new Uint8Array(0);

/** All fields are required, so that every write has the same shape and V8 does not deoptimise the storage engine. */
export type Offer = Required<Omit<Offered, 'anyDeadline'>>;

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

/** Keeps the hash tree, the journal and the other summaries of a range in step with one write of a record. */
export class TrackedWrite {
  readonly storageKey: Uint8Array;
  readonly journal: Journal | undefined;
  /** Unlike the journal, the deadline index also covers a range that is being received. */
  readonly deadlines: DeadlineIndex | undefined;
  readonly #parts: WriterParts;
  readonly #records: RangeRecords;
  readonly #recordKey: RecordKey;
  readonly #tree: RangeTree | undefined;
  #change: VersionChange | undefined;
  #indexChange: IndexChange | undefined;
  #note: WriteNote = false;
  #dueMs: number | undefined;
  #addedPromises = 0;
  /** The position of the write's entry in the journal, or 0. */
  #position = 0;
  #signal: KeySignal | undefined;

  constructor(parts: WriterParts, records: RangeRecords, requested: RecordKey) {
    const partitioning = partitioningOf(parts.topology().state);
    const recordKey = partitioning.renumbered(requested);
    this.storageKey = records.storageKey(partitioning.inBucket(recordKey), recordKey.key);
    this.journal = parts.journals?.of(recordKey);
    this.deadlines = parts.deadlines?.of(recordKey.keyspaceId);
    this.#parts = parts;
    this.#records = records;
    this.#recordKey = recordKey;
    this.#tree = parts.trees.of(recordKey);
  }

  /**
   * Call it inside the engine's decision, with the present meta and the next record.
   * @param currentValue only if the present value was read
   */
  decided(
    current: Uint8Array | undefined,
    next: Uint8Array,
    value: Uint8Array | undefined,
    currentValue?: () => Uint8Array | undefined,
  ): void {
    const records = this.#records;
    const before = current === undefined || current.length === 0 ? undefined : records.versionIn(current);
    const after = next.length === 0 ? undefined : records.versionIn(next);
    if (compareKeys(before ?? noBytes, after ?? noBytes) !== 0) {
      const hadValue = current !== undefined && before !== undefined && records.hasValue(current);
      const hasValue = after !== undefined && records.hasValue(next);
      this.#change = { before, after, hadValue, hasValue };
      this.#note = this.#tree?.writing(this.#recordKey.key, before, hadValue) ?? false;
      this.#signal = after && this.journal && signalOf(this.#recordKey.key, records, next, current);
      if (hasValue && !hadValue) this.#parts.sizes?.created(this.#recordKey, next, value);
      this.#indexChange = this.deadlines?.change(
        records,
        this.#recordKey.key,
        { meta: current, valueOf: currentValue },
        { meta: next, valueOf: () => value },
      );
    }
    // A promise without a value can be purged too, but does not count as a deletion, because an accept usually follows
    // at once.
    this.#addedPromises =
      Number(next.length > 0 && after === undefined) - Number(!!current?.length && before === undefined);
    this.#dueMs = after === undefined ? undefined : records.dueMs(next);
  }

  /** Returns the entries to log with the record. Promises and purges get none in the journal: they change nothing that a reader sees. */
  loggedEntries(): readonly LoggedEntry[] {
    const entry = this.#signal && this.journal?.append(this.#signal);
    this.#position = entry?.position ?? 0;
    const ofIndex = this.#indexChange?.entries ?? [];
    return entry ? [entry, ...ofIndex] : ofIndex;
  }

  written(meta: Uint8Array): void {
    const { changeLogs, deletions, failures, keySignals } = this.#parts;
    const recordKey = this.#recordKey;
    failures.freeSpace.checkRecovery();
    if (this.#change !== undefined) {
      this.#tree?.written(recordKey.key, this.#change, this.#note);
      changeLogs?.note(recordKey, this.#change.after);
    }
    // Notes the deletion only now, because a sweep that began earlier clears the range's notes, and may miss the record.
    if (this.#dueMs !== undefined) deletions.note(recordKey, this.#dueMs);
    if (this.#addedPromises !== 0) deletions.countBarePromises(recordKey, this.#addedPromises);
    if (this.#indexChange !== undefined) this.deadlines?.written(this.#indexChange);
    if (this.#position > 0) this.journal?.written(this.#position);
    if (this.#change?.after !== undefined) keySignals?.written(recordKey, this.#records, meta);
  }

  notWritten(): void {
    if (this.#change !== undefined) this.#tree?.notWritten(this.#recordKey.key, this.#note);
    if (this.#position > 0) this.journal?.refused(this.#position);
  }
}

export function writeRecord(
  parts: WriterParts,
  records: RangeRecords,
  requested: RecordKey,
  { offer, decide, read, written, failed, declined }: RecordWrite,
): void {
  const write = new TrackedWrite(parts, records, requested);
  const decideAndNote: Decide = (current, incoming, currentValue) => {
    const decision = decide(current, incoming, currentValue);
    const ifRead = read.needs === 'value' ? currentValue : undefined;
    if (decision === 'replace') write.decided(current, incoming, offer.value, ifRead);
    else if (decision !== 'keep') write.decided(current, decision.meta, decision.value, ifRead);
    return decision;
  };
  const applied = ({ meta }: { readonly meta: Uint8Array }): void => {
    write.written(meta);
    written(meta);
  };
  const notApplied = (error: unknown): void => {
    write.notWritten();
    if (error instanceof Declined) declined?.(error.refusal);
    else parts.failures.writeFailed(error, failed);
  };
  const options = (write.journal ?? write.deadlines) && {
    needs: read.needs,
    deadlineMs: read.deadlineMs,
    flow: read.flow,
    background: read.background,
    alongside: () => write.loggedEntries(),
  };
  parts.engine.apply(write.storageKey, offer, decideAndNote, options ?? read).then(applied, notApplied);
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
