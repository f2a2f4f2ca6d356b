/**
 * Follows the members' journals for one client, from the positions in its cursor. Each entry is a signal to read its key. A member that is
 * down holds nothing up: the other owners report the same keys.
 *
 * The cursor passes an entry only when the client has got the state that answers it. So the feed can be dropped at any time.
 */
import { majority } from '@kv/quorum';
import type { JournalPosition, JournalRead, JournalReply } from '@kv/wire';
import { type ChangesCursor, maxPollItems, nameOfBytes } from '@kv/wire/internal';
import { RequestError } from '../../base/errors.ts';
import { isWritten } from '../../base/record.ts';
import { memberWaitMs, type Watcher } from '../../cluster/calls/long-polls.ts';
import { keeperOf } from '../../cluster/topology/journal-keepers.ts';
import { gap, isSelected, type KeySelection, positionsPerMs } from '../../replica/watch/journal.ts';
import { askAgainMs, askJournal, askMember, type AskMemberParts } from './ask-member.ts';
import type { JournalPlace, Reported } from './brief-places.ts';
import { cursorOf, type FeedCursorParts, sharesPosition } from './feed-cursor.ts';
import { afterAll, type FeedSources, isFinished, type Source } from './feed-sources.ts';
import type { FoundState } from './found-state.ts';
import type { LostJournals } from './lost-journals.ts';
import type { QuietFeeds, QuietWait } from './quiet-feeds.ts';
import { arrivalMs, RemoteEntries, type RemoteEntriesParts } from './remote-entries.ts';
import { readAgain, type Signal } from './signals.ts';
import { StateReader, type WatchContext } from './state-reader.ts';
import { watchedCentre } from './watch-level.ts';

export type ChangeFeedParts = AskMemberParts &
  FeedCursorParts &
  RemoteEntriesParts & { readonly lost: Pick<LostJournals, 'calmFrom'>; readonly quiet: QuietFeeds };

/** The content of one reply. */
export interface FeedNews {
  readonly states: readonly FoundState[];
  readonly event?: 'reset';
  readonly cursor: ChangesCursor;
}

/** The state of polling one member's journal. */
interface JournalPoll {
  readonly member: string;
  readonly source: Source;
  /** `idle`: the journal may be polled. `resting`: the last poll failed, or there was no memory for its entries. */
  state: 'idle' | 'asked' | 'resting';
  /** Set while the journal is read through the poll that quiet feeds share. */
  shared: QuietWait | undefined;
  isFailing: boolean;
  /** A time in monotonic milliseconds that each entry advances by `busy.msPerEntry`. If it is far ahead, the journal is busy. */
  busyUntil: number;
}

/** No journal is asked while this many keys wait for their read. */
const maxOpenKeys = 2048;
/** The feed remembers about this many key states, so that it reads and reports a change only once, although each owner logs it. */
const rememberedKeys = 2048;
/**
 * The memory that a feed needs for itself and its polls, not counting its keys. It is reserved separately, because a feed
 * outlives the client's last poll.
 */
const feedBytes = 8192;
/**
 * A journal is busy while it has more than 200 entries a second, beyond a burst. The feed then pauses after each reply that is not full,
 * before it reads the keys and asks again. Batches grow meanwhile, and the writes reach the other owners, so that few keys need a get.
 */
const busy = { msPerEntry: 5, burstMs: 80, pauseMs: 25 } as const;
/**
 * A new feed reads no key until all members have answered, and delays its first reply until the oldest keys are read. Otherwise a client
 * that takes a few changes from each feed could get the same position again, and with it the same changes. These are the longest waits.
 */
const firstRoundMs = { members: 250, reply: 750 } as const;

export class ChangeFeed implements Watcher {
  /** See `ChangesDetails.expiriesFromMs`. It covers the members that have answered so far. */
  expiriesFromMs = 0;
  readonly #selection: KeySelection;
  readonly #parts: ChangeFeedParts;
  readonly #context: WatchContext;
  readonly #reader: StateReader<FoundState>;
  readonly #remote: RemoteEntries;
  readonly #sources: FeedSources;
  /** The polls by member. */
  readonly #polls = new Map<string, JournalPoll>();
  readonly #reported: Reported;
  /** A remote entry before this position may name a write whose local entries lie before the feed's first cursor. */
  readonly #earlyBefore: number;
  /** Set while the first reply is held back. `began` is in monotonic milliseconds. */
  #firstRound: { readonly unheard: Set<string>; readonly began: number } | undefined;
  #cursor: ChangesCursor;
  /** Set if the feed reads only one data centre. */
  #centre: ReturnType<typeof watchedCentre>;
  /** The number of polls that have `shared`. */
  #sharing = 0;
  #isClosed = false;

  /** @throws RequestError BUSY */
  constructor(
    parts: ChangeFeedParts,
    context: WatchContext,
    selection: KeySelection,
    cursor: ChangesCursor,
    sources: FeedSources,
  ) {
    if (!context.memory.keep(feedBytes))
      throw new RequestError('BUSY', 'this node has no memory left for more watchers');
    this.#parts = parts;
    this.#context = context;
    this.#selection = selection;
    this.#cursor = cursor;
    this.#sources = sources;
    this.#reported = { positions: new Map(), from: cursor.brief?.shared?.position ?? 0 };
    // A member whose place is listed in the cursor stays listed.
    for (const [member, { fetched }] of cursor.brief === undefined ? [] : sources.all) {
      if (fetched.journal !== 0) this.#reported.positions.set(member, fetched.position);
    }
    const unheard = new Set([...sources.all].flatMap(([member, source]) => (isFinished(source) ? [] : member)));
    this.#firstRound = { unheard, began: parts.clock.monotonicMs() };
    this.#reader = new StateReader(parts, context);
    if (unheard.size > 0) this.#reader.pause();
    this.#remote = new RemoteEntries(parts, context, this.#reader);
    this.#centre = watchedCentre(parts.topology(), context.keyspaceId, parts.self);
    const local = [...sources.all].filter(([member, source]) => !this.#isRemote(member) && !isFinished(source));
    this.#earlyBefore = Math.max(0, ...local.map(([, { fetched }]) => fetched.position)) + arrivalMs * positionsPerMs;
    this.#reader.onRead = (tracked) => {
      this.#remote.answered(tracked);
      if (this.#reader.open.size === maxOpenKeys / 2) this.#fetchAll();
      this.#endFirstRound();
    };
    this.#fetchAll();
  }

  /** See `ChangesCursor.filter`. */
  get filter(): number {
    return this.#cursor.filter;
  }

  /** True if entries are gone that the client has not seen. */
  get hasGap(): boolean {
    return this.#sources.hasGap;
  }

  get hasNews(): boolean {
    return this.hasGap || (this.#hasUntold && this.#firstRound === undefined);
  }

  /** True if a key cannot be read, or if so many journals fail that a change could be missed. */
  get isStalled(): boolean {
    const { replicas = 1 } = this.#centre ?? this.#parts.topology().keyspaceById(this.#context.keyspaceId) ?? {};
    const failing = [...this.#polls.values()].filter(
      ({ member, isFailing, source }) => isFailing && !isFinished(source) && !this.#isRemote(member),
    );
    return this.unreadable !== undefined || failing.length >= majority(replicas);
  }

  get unreadable(): Uint8Array | undefined {
    return this.#reader.unreadable;
  }

  /** Reads a key again because its value should have expired. */
  recheck(key: Uint8Array): void {
    const tracked = isSelected(key, this.#selection) ? this.#reader.track(nameOfBytes(key), key) : undefined;
    if (tracked !== undefined) this.#reader.signal(tracked, readAgain);
  }

  /** Removes and returns up to `limit` states for one reply, with the cursor that follows them. */
  take(limit: number): FeedNews {
    const reader = this.#reader;
    const { hasSkipped } = this.#sources;
    this.#sources.hasSkipped = false;
    // The event follows the states of its reply, and a client may drop what it has at a `reset`.
    const states = hasSkipped ? [] : reader.take(limit).map(withoutPlaceholder);
    this.#moveCursor();
    if (reader.tracked.size > 2 * rememberedKeys + reader.open.size)
      reader.forgetIdle(rememberedKeys + reader.open.size);
    this.#fetchAll();
    return { states, cursor: this.#cursor, ...(hasSkipped && { event: 'reset' }) };
  }

  tick(): void {
    this.#reader.tick();
    this.#remote.tick();
    if (this.#sharing !== this.#sources.all.size) this.#fetchAll();
    this.#endFirstRound();
  }

  onTopology(): void {
    this.#centre = watchedCentre(this.#parts.topology(), this.#context.keyspaceId, this.#parts.self);
    this.#sources.follow(this.#toldPlaces());
    this.#dropPolls();
    this.#fetchAll();
  }

  close(): void {
    this.#isClosed = true;
    for (const { shared } of this.#polls.values()) shared?.cancel();
    this.#reader.close();
    this.#remote.close();
    this.#context.memory.give(feedBytes);
  }

  get #hasUntold(): boolean {
    return this.#reader.hasStates || this.#sources.hasSkipped;
  }

  /** Begins the first reads, and releases the first reply, if they are due. */
  #endFirstRound(): void {
    if (this.#firstRound === undefined) return;
    const { unheard, began } = this.#firstRound;
    const waitedMs = this.#parts.clock.monotonicMs() - began;
    if (unheard.size > 0 && waitedMs >= firstRoundMs.members) {
      unheard.clear();
      this.#reader.resume();
    }
    const isComplete = unheard.size === 0 && this.#hasUntold && !this.#reader.isReading;
    if (!isComplete && waitedMs < firstRoundMs.reply) return;
    this.#firstRound = undefined;
    this.#context.wake();
  }

  /** Returns the position before each member's first entry whose state the client has not got. */
  #toldPlaces(): Map<string, JournalPlace> {
    const places = new Map<string, JournalPlace>();
    for (const [member, { fetched }] of this.#sources.all) {
      places.set(member, this.#polls.get(member)?.shared?.position() ?? fetched);
    }
    const holdBack = ({ from, after = Number.POSITIVE_INFINITY }: Signal): void => {
      const held = places.get(from);
      if (held !== undefined && after < held.position) places.set(from, { ...held, position: after });
    };
    this.#reader.forEachUntold(holdBack);
    this.#remote.forEachUntold(holdBack);
    return places;
  }

  #moveCursor(): void {
    const places = this.#toldPlaces();
    const progress = this.#sources.confirm(places);
    const { state } = this.#parts.topology();
    this.#cursor = cursorOf(this.#parts, state, this.#cursor, progress, this.#reported) ?? this.#cursor;
    this.#dropPolls();
  }

  /**
   * Drops the polls of journals that the feed no longer follows. The feed also stops using the shared poll for each journal
   * that it must read to the end.
   */
  #dropPolls(): void {
    for (const [member, poll] of this.#polls) {
      const source = this.#sources.all.get(member);
      const isGone = source !== poll.source;
      if (poll.shared !== undefined && (isGone || source.isRetired)) {
        poll.shared.cancel();
        this.#endSharing(poll, poll.shared.position());
      }
      if (!isGone) continue;
      this.#polls.delete(member);
      this.#reported.positions.delete(member);
    }
  }

  #fetchAll(): void {
    for (const [member, source] of this.#sources.all) {
      const poll = this.#polls.getOrInsertComputed(member, () => idlePoll(member, source));
      this.#fetch(poll);
    }
  }

  #fetch(poll: JournalPoll): void {
    if (poll.state !== 'idle' || isFinished(poll.source) || !this.#isWanted(poll) || this.hasGap) return;
    const openKeys = this.#reader.backlogOf(poll.member) + (this.#isRemote(poll.member) ? this.#remote.size : 0);
    if (openKeys < maxOpenKeys) void this.#ask(poll);
  }

  /** True if the feed does not read the member's data centre. */
  #isRemote(member: string): boolean {
    const known = this.#centre && this.#parts.topology().member(member);
    return known !== undefined && known.dataCentre !== this.#centre?.name;
  }

  #isWanted(poll: JournalPoll): boolean {
    return !this.#isClosed && this.#polls.get(poll.member) === poll;
  }

  async #ask(poll: JournalPoll): Promise<void> {
    const { member, source } = poll;
    const { isRetired, fetched } = source;
    const isFormer = this.#parts.topology().member(member) === undefined;
    const needsEnd = isRetired && !isFormer && source.end === undefined;
    const isUrgent = isRetired || this.#firstRound?.unheard.has(member) === true;
    const { epoch } = this.#parts.topology();
    poll.state = 'asked';
    let reply = await (isFormer
      ? this.#askKeeper(member, fetched)
      : this.#askMember(member, needsEnd ? undefined : fetched, isUrgent));
    if (reply && !reply.through && !reply.oldest && this.#sources.startsNow) reply = await this.#skipJournal(member);
    if (this.#mustPause(poll, reply?.entries.length ?? 0)) {
      await new Promise<void>((resume) => this.#parts.timers.set(busy.pauseMs, resume));
    }
    if (!this.#isWanted(poll) || source.isLost) return;
    // The reader sorts the keys of a whole reply, and at first those of all members.
    this.#reader.pause();
    const isTaken = reply !== undefined && (needsEnd || this.#accept(poll, reply));
    if (!needsEnd || reply === undefined) this.#firstRound?.unheard.delete(member);
    if (!this.#firstRound?.unheard.size) this.#reader.resume();
    poll.isFailing = reply === undefined;
    if (reply === undefined || !isTaken) return this.#rest(poll);
    // The reported end counts only if the epoch is unchanged, because the member may have held the range again meanwhile.
    if (needsEnd) source.end = epoch === this.#parts.topology().epoch ? reply.through : undefined;
    // After a restart, the end of a journal may be lower than the position to which it had advanced.
    else if (source.fetched.position === fetched.position && !isFinished(source)) source.end = undefined;
    this.#endFirstRound();
    const isQuiet =
      reply.entries.length === 0 && !isUrgent && !source.isRetired && !this.#isBeforeCalm(member, source.fetched);
    if (isQuiet && !this.hasGap && this.#share(poll)) return;
    poll.state = 'idle';
    this.#fetch(poll);
  }

  /** @param place undefined asks only for the end of the journal */
  #askMember(member: string, place: JournalPlace | undefined, isUrgent: boolean): Promise<JournalReply | undefined> {
    return askJournal(this.#parts, member, this.#context.keyspaceId, {
      type: 'journal-read',
      ...{ since: this.#cursor.since, ...this.#keys, waitMs: isUrgent ? 0 : memberWaitMs },
      advances: this.#advances || (place !== undefined && this.#isBeforeCalm(member, place)),
      ...(place && fieldsOf(place)),
    });
  }

  #askKeeper(member: string, place: JournalPlace): Promise<JournalReply | undefined> {
    const { since } = this.#cursor;
    const keeper = keeperOf(this.#parts.topology().state, member);
    if (keeper === undefined) return Promise.resolve(gap);
    const message = {
      type: 'kept-journal-read',
      member,
      since,
      ...this.#keys,
      ...fieldsOf(place),
    } as const;
    return askMember(this.#parts, keeper, this.#context.keyspaceId, message, 0);
  }

  /** Returns a gap that reaches to the end of the member's journal. It serves if the member does not name its oldest entry. */
  async #skipJournal(member: string): Promise<JournalReply | undefined> {
    const isFormer = this.#parts.topology().member(member) === undefined;
    const oldest = isFormer ? afterAll : (await this.#askMember(member, undefined, true))?.through;
    return oldest && { ...gap, oldest };
  }

  get #keys(): Pick<JournalRead, 'prefix' | 'segment'> {
    const { prefix, segment } = this.#selection;
    return segment ? { prefix, segment } : { prefix };
  }

  /** True if the loss of the member would be a gap at this place. The end of a quiet journal must then advance with the clock. */
  #isBeforeCalm(member: string, { position }: JournalPlace): boolean {
    return position < (this.#parts.lost.calmFrom(member) ?? 0);
  }

  get #advances(): boolean {
    return !this.#sources.isNarrow && sharesPosition(this.#parts);
  }

  /** Returns false if the feed cannot use the shared poll. */
  #share(poll: JournalPoll): boolean {
    const { member, source } = poll;
    const { keyspaceId, since } = this.#cursor;
    const journal = { member, keyspaceId, since, advances: this.#advances };
    poll.shared = this.#parts.quiet.wait(journal, this.#selection.prefix, source.fetched, (fetched, isFailing) => {
      this.#endSharing(poll, fetched);
      poll.isFailing = isFailing;
      if (isFailing) this.#rest(poll);
      else this.#fetch(poll);
    });
    if (poll.shared !== undefined) this.#sharing += 1;
    return poll.shared !== undefined;
  }

  #endSharing(poll: JournalPoll, fetched: JournalPosition): void {
    this.#sharing -= 1;
    poll.source.fetched = fetched;
    poll.shared = undefined;
    poll.state = 'idle';
  }

  #rest(poll: JournalPoll): void {
    poll.state = 'resting';
    this.#parts.timers.set(askAgainMs, () => (poll.state = 'idle'));
  }

  #mustPause(poll: JournalPoll, entries: number): boolean {
    const now = this.#parts.clock.monotonicMs();
    poll.busyUntil = Math.min(Math.max(poll.busyUntil, now) + entries * busy.msPerEntry, now + 2 * busy.burstMs);
    return poll.busyUntil > now + busy.burstMs && entries < maxPollItems;
  }

  /** Returns false if there was no memory for all entries. */
  #accept({ member, source }: JournalPoll, { entries, through, expiries, oldest }: JournalReply): boolean {
    this.expiriesFromMs = Math.max(this.expiriesFromMs, expiries?.fromMs ?? 0);
    this.#reader.expiredByMs = Math.max(this.#reader.expiredByMs, expiries?.certainMs ?? 0);
    if (through === undefined) {
      this.#sources.noteGap();
      source.fetched = oldest ?? source.fetched;
      this.#context.wake();
      return true;
    }
    for (const { key, version, isExact, position } of entries) {
      const isExpiry = version === undefined;
      // The register of a key that was never written has got an intent, or remembers a conflict.
      if (!isExpiry && !isWritten(version)) continue;
      const signal = { from: member, version, isExact: isExact || isExpiry, isExpiry, after: position - 1 };
      const isTaken = this.#signal(key, signal);
      if (!isTaken) this.#reader.forgetIdle(0);
      if (!isTaken && !this.#signal(key, signal)) {
        source.fetched = { journal: through.journal, position: position - 1 };
        return false;
      }
      this.#reported.positions.set(member, position);
    }
    source.fetched = through;
    return true;
  }

  /** Returns false if there is no memory for the key. */
  #signal(key: Uint8Array, signal: Signal): boolean {
    if (!isSelected(key, this.#selection)) return true;
    const name = nameOfBytes(key);
    // An expiry needs no write from the other data centre.
    const mayAwait = this.#centre !== undefined && signal.isExpiry !== true;
    const isRemote = mayAwait && this.#isRemote(signal.from);
    // An early entry must not wait for a local one, which may never come: a client that soon stops would not get past it.
    const isEarly = signal.isExact && (signal.after ?? 0) < this.#earlyBefore;
    if (isRemote && !isEarly) return this.#remote.add(name, key, signal);
    const tracked = this.#reader.track(name, key);
    if (tracked === undefined) return false;
    // A former member may have been remote too. The key of a remote entry is read at once here, but that read proves no removal.
    const mayBeRemote = isRemote || (mayAwait && this.#parts.topology().member(signal.from) === undefined);
    this.#reader.signal(tracked, mayBeRemote ? { ...signal, hasRemoteValue: true } : signal);
    return !mayBeRemote || this.#remote.add(name, key, signal);
  }
}

/** A consumer that compares versions would ignore a deletion with the version that stands for a purged register. */
function withoutPlaceholder(state: FoundState): FoundState {
  if (state.version === undefined || isWritten(state.version)) return state;
  return { key: state.key, values: state.values };
}

function fieldsOf({ afterEpoch, ...after }: JournalPlace): {
  readonly after: JournalPosition;
  readonly afterEpoch?: number;
} {
  return afterEpoch === undefined ? { after } : { after, afterEpoch };
}

function idlePoll(member: string, source: Source): JournalPoll {
  return { member, source, state: 'idle', shared: undefined, isFailing: false, busyUntil: 0 };
}
