/** This member's journals, one for each keyspace with `changesKeptMs`. It follows the topology, and serves the reads of coordinators. */
import { compareKeys } from '@kv/anti-entropy';
import { type KeyRange as EngineRange, type StorageEngine, StorageError } from '@kv/lsm-storage/core';
import {
  acceptorRange,
  dataRange,
  encodeJournalKey,
  journalRange,
  type JournalRead,
  type KeyspaceJournal,
} from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { Range } from '../../base/range.ts';
import { refusal } from '../../base/refusals.ts';
import type { Handlers, Reply } from '../../cluster/calls/handler.ts';
import { memberWaitMs } from '../../cluster/calls/long-polls.ts';
import type { Service } from '../../cluster/service.ts';
import { journalOf } from '../../cluster/topology/journal-settings.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { IncomingRanges } from '../ranges/incoming-ranges.ts';
import { Journal, type JournalParts } from './journal.ts';

export interface JournalsParts extends JournalParts, Uses<'ready'> {
  readonly incomingRanges: Pick<IncomingRanges, 'isTaking'>;
  readonly topology: () => PlacedTopology;
}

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

  /** Construct it before the first write. */
  constructor(parts: JournalsParts) {
    this.#parts = parts;
    this.#followed = parts.topology();
    for (const setting of this.#followed.state.journals ?? []) {
      this.#open(setting).load(() => this.#holdsRecords(setting.keyspaceId));
    }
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
    for (const { keyspaceId, keptMs } of this.#parts.topology().state.journals ?? []) {
      this.#journals.get(keyspaceId)?.tick(keptMs);
    }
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

  #serve(keyspaceId: number, { since, after, prefix, waitMs }: JournalRead, reply: Reply): void {
    const { ready } = this.#parts;
    const journal = this.#journals.get(keyspaceId);
    const isThere = (): boolean => ready() && this.#journals.get(keyspaceId) === journal;
    if (journal?.since !== since || !isThere()) return reply(noJournal);
    journal.read(after, prefix, Math.min(waitMs, memberWaitMs)).then(
      (answer) => reply(isThere() ? answer : noJournal),
      (error: unknown) => {
        if (!(error instanceof StorageError)) throw error;
        if (ready()) reply(refusal('STORAGE_DAMAGED', 'this member could not read or write its journal'));
      },
    );
  }
}

const noJournal = refusal('NOT_READY', 'this member does not keep this journal now');

/** Gives each journal a new id. After a folder is restored, cursors may name positions that it has lost. */
export async function forgetJournalIds(engine: StorageEngine, journals: readonly KeyspaceJournal[]): Promise<void> {
  await engine.batch(journals.map(({ keyspaceId }) => ({ type: 'delete', key: encodeJournalKey(keyspaceId, 0) })));
}
