/** This member's journals, one for each keyspace with `changesKeptMs`. It follows the topology, and serves the reads of coordinators. */
import { compareKeys } from '@kv/anti-entropy';
import {
  type BatchOperation,
  type KeyRange as EngineRange,
  type StorageEngine,
  StorageError,
} from '@kv/lsm-storage/core';
import {
  acceptorRange,
  dataRange,
  encodeJournalKey,
  journalRange,
  type JournalRead,
  type JournalReply,
  type KeyspaceJournal,
} from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { Range } from '../../base/range.ts';
import { refusal } from '../../base/refusals.ts';
import type { Handlers, Reply } from '../../cluster/calls/handler.ts';
import { memberWaitMs } from '../../cluster/calls/long-polls.ts';
import type { Service } from '../../cluster/service.ts';
import { journalOf } from '../../cluster/topology/journal-settings.ts';
import { isLeaving } from '../../cluster/topology/places.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { IncomingRanges } from '../ranges/incoming-ranges.ts';
import { JournalTimes, type JournalTimesParts, lostTimes } from './journal-times.ts';
import { gap, Journal, type JournalParts } from './journal.ts';
import { isAboutToLeave } from './journal-keepers.ts';

export interface JournalsParts extends JournalParts, JournalTimesParts, Uses<'ready' | 'self' | 'timers'> {
  readonly clocks: JournalTimesParts['clocks'];
  readonly incomingRanges: Pick<IncomingRanges, 'isTaking'>;
  readonly topology: () => PlacedTopology;
}

/** A watcher that follows a journal reads it again within this time. */
const readAgainMs = memberWaitMs + 1000;
/** A member that has handed over all its copies waits at most this long for watchers to finish its journals. */
const maxLingerMs = 15_000;
/** A read that does not wait for entries waits at most this long for the disk to store the time. */
const maxStoreMs = 200;

export class Journals implements Service {
  readonly handlers: Handlers = {
    'journal-read': {
      returnsValues: true,
      serve: (message, { keyspaceId }, reply) => this.#serve(keyspaceId, message, reply),
    },
  };
  readonly #parts: JournalsParts;
  /** By keyspace id. */
  readonly #journals = new Map<number, Journal>();
  /** The topology that the journals follow. */
  #followed: PlacedTopology;
  readonly #times: JournalTimes;
  /** Until when watchers count as reading. This and the next two are in monotonic milliseconds. */
  #readUntil = Number.NEGATIVE_INFINITY;
  /** By keyspace id: until when the end of its journal follows the time. */
  readonly #advancing = new Map<number, number>();
  /** Since when this member leaves and holds nothing. */
  #emptySince: number | undefined;

  /** Construct it before the first write. */
  constructor(parts: JournalsParts) {
    this.#parts = parts;
    this.#followed = parts.topology();
    this.#times = new JournalTimes(parts);
    for (const setting of this.#followed.state.journals ?? []) {
      if (!this.#open(setting).load(() => this.#holdsRecords(setting.keyspaceId))) this.#times.noteLoss();
    }
    this.#noteEmptiness();
  }

  /** True while this member must not leave yet, because watchers have not read its journals to their ends. */
  get areAwaited(): boolean {
    const { clock, self } = this.#parts;
    const now = clock.monotonicMs();
    const mayLinger = now < (this.#emptySince ?? now) + maxLingerMs;
    return now < this.#readUntil && mayLinger && isLeaving(self, this.#followed.state);
  }

  /**
   * Returns the journal for a write to this range, if it needs an entry. A range that is being received needs none: its records have
   * entries at the members that stored them first.
   */
  of(range: Range): Journal | undefined {
    const journal = this.#journals.size === 0 ? undefined : this.#journals.get(range.keyspaceId);
    return journal === undefined || this.#parts.incomingRanges.isTaking(range) ? undefined : journal;
  }

  /** Returns the journals with keys in these ranges of the storage engine. */
  within(ranges: readonly EngineRange[]): Journal[] {
    return [...this.#journals.values()].filter(({ keyspaceId }) => {
      const { gte, lt } = journalRange(keyspaceId);
      return ranges.some(({ from, to }) => compareKeys(from, lt) < 0 && (to === undefined || compareKeys(gte, to) < 0));
    });
  }

  onTopology(current: PlacedTopology): void {
    const { state } = current;
    const before = this.#followed;
    this.#followed = current;
    this.#noteEmptiness();
    if (state.journals !== undefined) this.#times.mark(before.epoch + 1, state.journals);
    for (const [keyspaceId, journal] of this.#journals) {
      if (journalOf(state, keyspaceId)?.since === journal.since) continue;
      journal.close();
      this.#journals.delete(keyspaceId);
    }
    for (const setting of state.journals ?? []) {
      if (this.#journals.has(setting.keyspaceId)) continue;
      const journal = this.#open(setting);
      if (before.keyspaceById(setting.keyspaceId) !== undefined) journal.beginLate();
    }
  }

  tick(): void {
    const { clock, clocks, topology } = this.#parts;
    this.#times.tick();
    if (this.#advancing.size > 0) clocks.certain.persistIfDue();
    for (const [keyspaceId, until] of this.#advancing) {
      this.#journals.get(keyspaceId)?.advance();
      if (until < clock.monotonicMs()) this.#advancing.delete(keyspaceId);
    }
    for (const { keyspaceId, keptMs } of topology().state.journals ?? []) this.#journals.get(keyspaceId)?.tick(keptMs);
  }

  ownRecords(): BatchOperation[] {
    return this.#times.ownRecords();
  }

  #noteEmptiness(): void {
    const { clock, self } = this.#parts;
    const isEmpty = isAboutToLeave(self, this.#followed.state);
    this.#emptySince = isEmpty ? (this.#emptySince ?? clock.monotonicMs()) : undefined;
  }

  #open({ keyspaceId, since }: KeyspaceJournal): Journal {
    const journal = new Journal(this.#parts, keyspaceId, since);
    this.#journals.set(keyspaceId, journal);
    return journal;
  }

  #holdsRecords(keyspaceId: number): boolean {
    const rangeOf = this.#followed.keyspaceById(keyspaceId)?.mode === 'strong' ? acceptorRange : dataRange;
    for (let partition = 0; partition < this.#followed.state.partitions; partition += 1) {
      const [first] = this.#parts.engine.scanMeta(rangeOf(partition, keyspaceId));
      if (first !== undefined) return true;
    }
    return false;
  }

  #serve(keyspaceId: number, message: JournalRead, reply: Reply): void {
    const { ready } = this.#parts;
    const journal = this.#journals.get(keyspaceId);
    const isThere = (): boolean => ready() && this.#journals.get(keyspaceId) === journal;
    if (journal?.since !== message.since || !isThere()) return reply(noJournal);
    this.#read(journal, message).then(
      (answer) => reply(isThere() ? answer : noJournal),
      (error: unknown) => {
        if (!(error instanceof StorageError)) throw error;
        if (ready()) reply(refusal('STORAGE_DAMAGED', 'this member could not read or write its journal'));
      },
    );
  }

  /** Fails with a StorageError. */
  async #read(journal: Journal, { after, afterEpoch, advances, prefix, waitMs }: JournalRead): Promise<JournalReply> {
    const until = this.#parts.clock.monotonicMs() + readAgainMs;
    const marked = afterEpoch === undefined ? undefined : this.#times.positionAfter(afterEpoch);
    if (after !== undefined) this.#readUntil = until;
    // Without the id of the journal, only the time tells whether the reader has followed an earlier one.
    const byTime = marked ?? (after?.journal === 0 && after.position > 0 ? after.position : undefined);
    if (byTime !== undefined && !this.#times.isWholeAfter(byTime)) return gap;
    if (advances === true) {
      this.#advancing.set(journal.keyspaceId, until);
      if (waitMs === 0) await this.#storeTime();
      journal.advance();
    }
    const start = marked === undefined ? after : { journal: 0, position: Math.min(marked, journal.end) };
    return journal.read(start, prefix, Math.min(waitMs, memberWaitMs));
  }

  #storeTime(): Promise<void> {
    const { clocks, failures, timers } = this.#parts;
    return new Promise((done) => {
      timers.set(maxStoreMs, done);
      clocks.certainMs();
      failures.trackWrite(clocks.certain.persist().finally(done));
    });
  }
}

const noJournal = refusal('NOT_READY', 'this member does not keep this journal now');

/** Gives each journal a new id. After a folder is restored, cursors may name positions that it has lost. */
export async function forgetJournalIds(engine: StorageEngine, journals: readonly KeyspaceJournal[]): Promise<void> {
  const keys = journals.map(({ keyspaceId }) => encodeJournalKey(keyspaceId, 0));
  await engine.batch([lostTimes(), ...keys.map((key) => ({ type: 'delete', key }) as const)]);
}
