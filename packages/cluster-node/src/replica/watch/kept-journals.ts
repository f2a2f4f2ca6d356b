/**
 * The journals of former members that this member keeps. It stores the pages that a leaving member sends, serves them to watchers, and
 * erases them when they have expired, another member keeps them, or moves need their room before the leave has ended.
 *
 * The header is written last and erased first. A reader of a copy without a header finds a gap.
 */
import { type BatchOperation, CorruptionError, type KeyRange as EngineRange, StorageError } from '@kv/lsm-storage/core';
import { isShortage } from '@kv/lsm-storage/internal';
import type { JournalReply, KeyRange, KeyspaceJournal, Message, TopologyState } from '@kv/wire';
import {
  decodeJournalKey,
  encodeKeptJournalKey,
  journalEnd,
  journalEntry,
  type KeepJournal,
  type KeptJournalHeader,
  keptJournalHeader,
  type KeptJournalRead,
  keptJournalsRange,
  maxPollItems,
  memberOfKeptJournal,
} from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { deleteRanges } from '../../base/range.ts';
import { refusal } from '../../base/refusals.ts';
import type { Handlers, Reply } from '../../cluster/calls/handler.ts';
import type { Service } from '../../cluster/service.ts';
import { isHandingOver, keeperOf } from '../../cluster/topology/journal-keepers.ts';
import { journalOf } from '../../cluster/topology/journal-settings.ts';
import { isLeaving } from '../../cluster/topology/places.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { startOf } from './journal-times.ts';
import {
  entryOf,
  everyKey,
  gap,
  gapUpTo,
  isSelected,
  type KeySelection,
  positionsPerMs,
  takeEntries,
} from './journal.ts';
import { forReader, type JournalOriginal, type JournalsParts, noJournal, overlaps } from './journals.ts';

export interface KeptJournalsParts
  extends Pick<JournalsParts, 'handshake'>,
    Uses<'clock' | 'engine' | 'failures' | 'ready' | 'self'> {
  readonly clocks: { certainMs(): number };
  readonly room: { readonly shortage: string | undefined };
  readonly topology: () => PlacedTopology;
}

/** One member's journal of one keyspace. */
interface Copy {
  readonly keyspaceId: number;
  readonly member: string;
}

const sweepEveryMs = 60_000;
const notTheNextPage = refusal('NOT_READY', 'this node does not have the earlier pages of the journal');

export class KeptJournals implements Service {
  readonly handlers: Handlers = {
    'keep-journal': {
      serve: (page, { keyspaceId }, reply, { from }) => this.#answer(this.#keep(keyspaceId, page, from), reply),
    },
    'kept-journal-read': {
      returnsValues: true,
      serve: (read, { keyspaceId }, reply, { from }) => this.#answer(this.#serve(keyspaceId, read, from), reply),
    },
  };
  readonly #parts: KeptJournalsParts;
  /** By {@link nameOf}: the position of the last entry of each copy that is being received. */
  readonly #receiving = new Map<string, number>();
  /** When the next sweep is due, in monotonic milliseconds. Infinite during a sweep, and while this member has no copies. */
  #sweepAt = 0;

  constructor(parts: KeptJournalsParts) {
    this.#parts = parts;
  }

  /** Resolves to undefined if the copy is incomplete or damaged. Fails with a StorageError. */
  async toCopy(keyspaceId: number, member: string): Promise<JournalOriginal | undefined> {
    const copy = { keyspaceId, member };
    const header = await this.#header(copy);
    return header && { header, read: (position) => this.#read(copy, position, everyKey) };
  }

  /** Erases the copies with keys in these ranges of the storage engine, which are damaged. Fails with a StorageError. */
  async lose(ranges: readonly EngineRange[]): Promise<void> {
    const { state } = this.#parts.topology();
    const members = [...state.members.map(({ id }) => id), ...(state.keepers ?? []).map(({ former }) => former)];
    const copies = (state.journals ?? [])
      .filter(({ keyspaceId }) => overlaps(ranges, keptJournalsRange(keyspaceId)))
      .flatMap(({ keyspaceId }) => members.map((member) => ({ keyspaceId, member })))
      .filter((copy) => this.#isWanted(copy.member) && overlaps(ranges, keysOf(copy)));
    if (copies.length > 0) await this.#write(copies.flatMap((copy) => this.#erase(copy)));
  }

  tick(): void {
    const { clock, topology } = this.#parts;
    const now = clock.monotonicMs();
    if (now < this.#sweepAt) return;
    this.#sweepAt = Number.POSITIVE_INFINITY;
    const again = (): void => void (this.#sweepAt = now + sweepEveryMs);
    this.#sweep(topology().state.journals ?? []).then(
      (hasCopies) => hasCopies && again(),
      (error: unknown) => {
        if (!(error instanceof StorageError)) throw error;
        again();
      },
    );
  }

  /** True if this member is the keeper of `member`, or may be receiving its journals. */
  #isWanted(member: string): boolean {
    const { self, topology } = this.#parts;
    const { state } = topology();
    const holder = holderOf(state, member);
    return holder === self || isLeaving(holder, state);
  }

  /**
   * True if keeping the journals of `member` could cause a deadlock: moves need the disk space, and the node that sent the
   * journals cannot leave until the moves end.
   */
  #mayBlockMoves(member: string): boolean {
    const { room, self, topology } = this.#parts;
    const { state } = topology();
    const holder = holderOf(state, member);
    return room.shortage !== undefined && holder !== self && !isHandingOver(holder, state);
  }

  async #keep(keyspaceId: number, page: KeepJournal, from: string | undefined): Promise<Message> {
    const { clock, room, topology } = this.#parts;
    const { member, after, entries, header } = page;
    const [copy, name] = [{ keyspaceId, member }, nameOf({ keyspaceId, member })];
    // A complete copy stays while it is sent again. The sender may have reported it as complete before a restart, and the
    // leader may rely on that report.
    const complete = await this.#header(copy);
    const { state } = topology();
    const holder = holderOf(state, member);
    if (from !== holder || !isLeaving(holder, state) || journalOf(state, keyspaceId)?.since !== page.since)
      return noJournal;
    if (after !== 0 && this.#receiving.get(name) !== after) return notTheNextPage;
    const { shortage } = room;
    // The pages of an existing copy replace the stored pages, so they need no further space.
    const isSentAgain = complete?.id === page.journal;
    if (shortage !== undefined && !isSentAgain) {
      if (complete === undefined) await this.#write(this.#erase(copy));
      return refusal('DISK_FULL', shortage);
    }
    const writes = after === 0 && !isSentAgain ? this.#erase(copy) : [];
    for (const entry of entries) {
      writes.push({ type: 'put', key: keyAt(copy, entry.position), value: journalEntry.encode(entry) });
    }
    if (header === undefined) this.#receiving.set(name, entries.at(-1)?.position ?? after);
    else {
      this.#receiving.delete(name);
      writes.push({ type: 'put', key: keyAt(copy, 0), value: keptJournalHeader.encode(header) });
    }
    this.#sweepAt = Math.min(this.#sweepAt, clock.monotonicMs() + sweepEveryMs);
    try {
      await this.#write(writes);
    } catch (error) {
      // A full disk accepts a batch that only erases.
      if (complete === undefined) await this.#write(this.#erase(copy));
      throw error;
    }
    return { type: 'journal-kept' };
  }

  async #serve(keyspaceId: number, read: KeptJournalRead, from: string | undefined): Promise<Message> {
    const { member, since, after, afterEpoch } = read;
    const { self, topology } = this.#parts;
    const copy = { keyspaceId, member };
    const isKept = (): boolean =>
      keeperOf(topology().state, member) === self && journalOf(topology().state, keyspaceId)?.since === since;
    if (!isKept()) return noJournal;
    const header = await this.#header(copy);
    const isSame = header !== undefined && (after.journal === 0 || after.journal === header.id);
    const position = isSame ? startOf(header.times, after, afterEpoch) : undefined;
    const reply = position === undefined ? gap : await this.#read(copy, position, read);
    if (!isKept()) return noJournal;
    // A damaged copy has no place at which a reader could continue.
    const isTrimmed = header !== undefined && (position === undefined || position < header.trimmed);
    return isTrimmed ? forReader(this.#parts, from, gapUpTo(header, after.position)) : reply;
  }

  async #read(copy: Copy, position: number, selection: KeySelection): Promise<JournalReply> {
    const all = (await unlessDamaged(takeEntries(this.#parts, keysOf(copy, position + 1), maxPollItems)))?.map(entryOf);
    // The header is read last, because the entries may have been erased meanwhile.
    const header = await this.#header(copy);
    if (all === undefined || header === undefined || position < header.trimmed) return gap;
    const through = { journal: header.id, position: all.at(-1)?.position ?? journalEnd };
    return { type: 'journal-reply', entries: all.filter(({ key }) => isSelected(key, selection)), through };
  }

  async #header(copy: Copy): Promise<KeptJournalHeader | undefined> {
    const keys = { gte: keyAt(copy, 0), lt: keyAt(copy, 1) };
    const [stored] = (await unlessDamaged(takeEntries(this.#parts, keys, 1))) ?? [];
    return stored && keptJournalHeader.decode(stored.value as Uint8Array);
  }

  /** Erases what is no longer needed. Resolves to true if there were any copies. */
  async #sweep(journals: readonly KeyspaceJournal[]): Promise<boolean> {
    let hasCopies = false;
    for (const { keyspaceId, keptMs } of journals) {
      // Going backwards, the first key of each copy is its newest entry.
      for (let keys = keptJournalsRange(keyspaceId); this.#parts.ready(); hasCopies = true) {
        const [newest] = await takeEntries(this.#parts, { ...keys, reverse: true }, 1);
        if (newest === undefined) break;
        const copy = { keyspaceId, member: memberOfKeptJournal(newest.key) };
        const stays = this.#isWanted(copy.member) && !this.#mayBlockMoves(copy.member);
        if (stays) await this.#expire(copy, decodeJournalKey(newest.key), keptMs);
        else await this.#write(this.#erase(copy));
        keys = { ...keys, lt: keyAt(copy, 0) };
      }
    }
    return hasCopies;
  }

  /** Erases all entries once the newest has expired. The header stays, so that a reader who has seen them all finds no gap. */
  async #expire(copy: Copy, newest: number, keptMs: number): Promise<void> {
    const { clocks, self, topology } = this.#parts;
    const isFinal = (): boolean => keeperOf(topology().state, copy.member) === self;
    if (newest === 0 || newest > (clocks.certainMs() - keptMs) * positionsPerMs || !isFinal()) return;
    const header = await this.#header(copy);
    if (!isFinal()) return;
    if (header === undefined) return this.#write(this.#erase(copy));
    // Erases only up to `newest`, because that position may come from an earlier copy, read while this copy was still being
    // received.
    const expired = { gte: keyAt(copy, 1), lt: keyAt(copy, newest + 1) };
    const value = keptJournalHeader.encode({ ...header, trimmed: Math.max(header.trimmed, newest) });
    await this.#write([{ type: 'put', key: keyAt(copy, 0), value, makesRoom: true }, ...deleteRanges([expired])]);
  }

  #erase(copy: Copy): BatchOperation[] {
    this.#receiving.delete(nameOf(copy));
    return deleteRanges([keysOf(copy)]);
  }

  async #write(operations: BatchOperation[]): Promise<void> {
    try {
      await this.#parts.engine.batch(operations);
    } catch (error) {
      this.#parts.failures.writeFailed(error);
      throw error;
    }
  }

  #answer(answer: Promise<Message>, reply: Reply): void {
    answer.then(reply, (error: unknown) => {
      if (!(error instanceof StorageError)) throw error;
      const code = isShortage(error) ? 'DISK_FULL' : 'NOT_READY';
      if (this.#parts.ready()) reply(refusal(code, `this node cannot keep a journal: ${error.code}`));
    });
  }
}

/** The node that has the original journals of `member`: `member` itself until it has left, and its keeper afterwards. */
function holderOf(state: TopologyState, member: string): string {
  return keeperOf(state, member) ?? member;
}

function nameOf({ keyspaceId, member }: Copy): string {
  return `${keyspaceId}/${member}`;
}

function keyAt({ keyspaceId, member }: Copy, position: number): Uint8Array {
  return encodeKeptJournalKey(keyspaceId, member, position);
}

/** The storage keys of a copy from a position on. */
function keysOf(copy: Copy, position = 0): KeyRange {
  return { gte: keyAt(copy, Math.min(position, journalEnd)), lt: keyAt(copy, journalEnd) };
}

async function unlessDamaged<Result>(read: Promise<Result>): Promise<Result | undefined> {
  try {
    return await read;
  } catch (error) {
    if (error instanceof CorruptionError) return undefined;
    throw error;
  }
}
