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
  type JournalRead,
  type JournalReply,
  type KeyRange,
  type KeyspaceJournal,
} from '@kv/wire';
import {
  encodeJournalKey,
  journalRange,
  type KeptJournalHeader,
  keptJournalsRange,
  packedStatesRelease,
} from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { deleteRanges, type Range } from '../../base/range.ts';
import { refusal } from '../../base/refusals.ts';
import type { Handlers, Reply } from '../../cluster/calls/handler.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import { memberWaitMs } from '../../cluster/calls/long-polls.ts';
import type { Service } from '../../cluster/service.ts';
import { isHandingOver } from '../../cluster/topology/journal-keepers.ts';
import { journalOf } from '../../cluster/topology/journal-settings.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { IncomingRanges } from '../ranges/incoming-ranges.ts';
import { JournalTimes, type JournalTimesParts, lostTimes, startOf } from './journal-times.ts';
import { everyKey, gapUpTo, Journal, type JournalParts } from './journal.ts';

export interface JournalsParts extends JournalParts, JournalTimesParts, Uses<'ready' | 'self' | 'timers'> {
  readonly clocks: JournalTimesParts['clocks'];
  readonly deadlines: { of(keyspaceId: number): { readonly header: { readonly fromMs: number } } | undefined };
  readonly handshake: Pick<Handshake, 'knowsRelease'>;
  readonly incomingRanges: Pick<IncomingRanges, 'isTaking'>;
  readonly topology: () => PlacedTopology;
}

/** A journal that is being copied to its keeper: the node that stores it after this one has left. */
export interface JournalOriginal {
  readonly header: KeptJournalHeader;
  /** Returns the next entries after a position, and none at the end. Fails with a StorageError. */
  read(position: number): Promise<JournalReply>;
}

/** A watcher that follows a journal reads it at least this often. */
const readAgainMs = memberWaitMs + 1000;
/** A read that does not wait for entries waits at most this long for the disk to store the time. */
const maxStoreMs = 200;

export class Journals implements Service {
  readonly handlers: Handlers = {
    'journal-read': {
      returnsValues: true,
      serve: (message, { keyspaceId }, reply, { from }) => this.#serve(keyspaceId, message, from, reply),
    },
  };
  readonly #parts: JournalsParts;
  /** The journals by keyspace id. */
  readonly #journals = new Map<number, Journal>();
  /** The topology that the journals follow. */
  #followed: PlacedTopology;
  readonly #times: JournalTimes;
  /** By keyspace id: until when the end of the journal advances with the clock, in monotonic milliseconds. */
  readonly #advancing = new Map<number, number>();

  /** Construct it before the first write. */
  constructor(parts: JournalsParts) {
    this.#parts = parts;
    this.#followed = parts.topology();
    this.#times = new JournalTimes(parts);
    for (const setting of this.#followed.state.journals ?? []) {
      if (!this.#open(setting).load(() => this.#holdsRecords(setting.keyspaceId))) this.#times.noteLoss();
    }
  }

  all(): Iterable<Journal> {
    return this.#journals.values();
  }

  /** Returns this member's journal of the keyspace for a copy, or undefined if it has none. */
  toCopy(keyspaceId: number): JournalOriginal | undefined {
    const journal = this.#journals.get(keyspaceId);
    if (journal === undefined) return undefined;
    const header = { ...journal.header, times: this.#times.record };
    return { header, read: (position) => journal.read({ journal: header.id, position }, everyKey, 0) };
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
    return [...this.#journals.values()].filter(({ keyspaceId }) => overlaps(ranges, journalRange(keyspaceId)));
  }

  onTopology(current: PlacedTopology): void {
    const { state } = current;
    const before = this.#followed;
    this.#followed = current;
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
    const { clock, clocks, self, topology } = this.#parts;
    this.#times.tick();
    if (this.#advancing.size > 0) clocks.certain.persistIfDue();
    for (const [keyspaceId, until] of this.#advancing) {
      this.#journals.get(keyspaceId)?.advance();
      if (until < clock.monotonicMs()) this.#advancing.delete(keyspaceId);
    }
    const { state } = topology();
    // Do not trim while the journal is copied to a keeper, because the copy begins with the oldest entry.
    const isCopying = isHandingOver(self, state);
    for (const { keyspaceId, keptMs } of state.journals ?? []) {
      this.#journals.get(keyspaceId)?.tick(isCopying ? Number.POSITIVE_INFINITY : keptMs);
    }
  }

  ownRecords(): BatchOperation[] {
    return this.#times.ownRecords();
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

  #serve(keyspaceId: number, message: JournalRead, from: string | undefined, reply: Reply): void {
    const { ready } = this.#parts;
    const journal = this.#journals.get(keyspaceId);
    const isThere = (): boolean => ready() && this.#journals.get(keyspaceId) === journal;
    if (journal?.since !== message.since || !isThere()) return reply(noJournal);
    this.#read(journal, message).then(
      (answer) => reply(isThere() ? forReader(this.#parts, from, this.#withExpiries(answer, keyspaceId)) : noJournal),
      (error: unknown) => {
        if (!(error instanceof StorageError)) throw error;
        if (ready()) reply(refusal('STORAGE_DAMAGED', 'this node could not read or write its journal'));
      },
    );
  }

  #withExpiries(answer: JournalReply, keyspaceId: number): JournalReply {
    const { clocks, deadlines } = this.#parts;
    const fromMs = deadlines.of(keyspaceId)?.header.fromMs ?? 0;
    return { ...answer, expiries: { fromMs, certainMs: Math.floor(clocks.certainMs()) } };
  }

  /** Fails with a StorageError. */
  async #read(journal: Journal, read: JournalRead): Promise<JournalReply> {
    const { after, afterEpoch, advances, waitMs } = read;
    const times = this.#times.record;
    const position = after && startOf(times, after, afterEpoch);
    const skipGap = (): JournalReply =>
      gapUpTo(journal.header, Math.min(position ?? after?.position ?? 0, journal.end));
    if (after !== undefined && position === undefined) return skipGap();
    if (advances === true) {
      this.#advancing.set(journal.keyspaceId, this.#parts.clock.monotonicMs() + readAgainMs);
      if (waitMs === 0) await this.#storeTime();
      journal.advance();
    }
    // A position without a journal id is a time, which a quiet journal may not have reached. After a loss of entries, it may
    // also show that the clocks were set back.
    const mayBeAhead = afterEpoch !== undefined || (after?.journal === 0 && times.wholeFromMs === 0);
    const start = mayBeAhead ? { journal: 0, position: Math.min(position ?? 0, journal.end) } : after;
    if (start?.journal === 0 && start.position > journal.end) await this.#storeTime();
    const selection = { prefix: read.prefix, segment: read.segment };
    const answer = await journal.read(start, selection, Math.min(waitMs, memberWaitMs));
    return answer.through === undefined ? skipGap() : answer;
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

/** Returns the reply in a form that the reader's release can decode. */
export function forReader(
  { handshake }: Pick<JournalsParts, 'handshake'>,
  reader: string | undefined,
  reply: JournalReply,
): JournalReply {
  if (reply.oldest === undefined) return reply;
  const { oldest, expiries = { fromMs: 0, certainMs: 0 }, ...rest } = reply;
  const knowsOldest = reader !== undefined && handshake.knowsRelease(reader, packedStatesRelease);
  return { ...rest, expiries, ...(knowsOldest && { oldest }) };
}

export function overlaps(ranges: readonly EngineRange[], { gte, lt }: KeyRange): boolean {
  return ranges.some(({ from, to }) => compareKeys(from, lt) < 0 && (to === undefined || compareKeys(gte, to) < 0));
}

export const noJournal: ReturnType<typeof refusal> = refusal('NOT_READY', 'this node does not keep this journal now');

/**
 * Gives each journal a new id, and erases the journals kept for other nodes. Call it when a data directory is restored, because
 * cursors may name positions that the restored directory lacks.
 */
export async function forgetJournalIds(engine: StorageEngine, journals: readonly KeyspaceJournal[]): Promise<void> {
  const keys = journals.map(({ keyspaceId }) => encodeJournalKey(keyspaceId, 0));
  const kept = deleteRanges(journals.map(({ keyspaceId }) => keptJournalsRange(keyspaceId)));
  await engine.batch([lostTimes(), ...kept, ...keys.map((key) => ({ type: 'delete', key }) as const)]);
}
