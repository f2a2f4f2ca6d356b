/**
 * Follows the journals of all members for one client, from the positions in its cursor. Each entry is a signal to read its key. A member
 * that is down holds nothing up: the other owners report the same keys.
 *
 * The cursor passes an entry only when the client has got the state that answers it. So the feed can be dropped at any time.
 */
import { majority } from '@kv/quorum';
import {
  type ChangesCursor,
  type JournalPosition,
  type JournalReply,
  type KeyState,
  maxPollItems,
  nameOfBytes,
} from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import { memberWaitMs, type Watcher } from '../../cluster/calls/long-polls.ts';
import { hasPrefix } from '../../replica/watch/journal.ts';
import { askAgainMs, askMember, type AskMemberParts } from './ask-member.ts';
import type { QuietFeeds, QuietWait } from './quiet-feeds.ts';
import { readAgain, StateReader, type StateReaderParts, type WatchContext } from './state-reader.ts';

export type ChangeFeedParts = AskMemberParts & StateReaderParts<KeyState> & { readonly quiet: QuietFeeds };

/** One member's journal, as far as the feed has fetched it. */
interface Source {
  fetched: JournalPosition;
  /** `idle`: it may be asked. `resting`: its last poll failed, or there was no memory for its entries. */
  state: 'idle' | 'asked' | 'resting';
  /** Set while it is asked by the poll that quiet feeds share. */
  shared: QuietWait | undefined;
  isFailing: boolean;
  /** When its recent entries would have ended at the rate of a busy journal, in monotonic milliseconds. */
  busyUntil: number;
}

/** No journal is asked while this many keys wait for their read. */
const maxOpenKeys = 2048;
/** The feed remembers the states of about this many keys, so that the entries of a key's other owners cause no read and no event. */
const rememberedKeys = 2048;
/** The memory of a feed without keys, with its polls at the members. A feed outlives its last poll, so the poll's share does not cover it. */
const feedBytes = 8192;
/**
 * A journal is busy while it has more than 200 entries a second, beyond a burst. The feed then pauses after each reply that is not full,
 * before it reads the keys and asks again. Batches grow meanwhile, and the writes reach the other owners, so that few keys need a get.
 */
const busy = { msPerEntry: 5, burstMs: 80, pauseMs: 25 } as const;

export class ChangeFeed implements Watcher {
  readonly prefix: Uint8Array;
  /** True if a journal has lost entries that the client has not seen. */
  hasGap = false;
  readonly #parts: ChangeFeedParts;
  readonly #context: WatchContext;
  readonly #reader: StateReader<KeyState>;
  readonly #sources = new Map<string, Source>();
  #cursor: ChangesCursor;
  /** The number of sources that have `shared`. */
  #sharing = 0;
  #isClosed = false;

  /** @throws RequestError BUSY */
  constructor(parts: ChangeFeedParts, context: WatchContext, prefix: Uint8Array, cursor: ChangesCursor) {
    if (!context.memory.keep(feedBytes))
      throw new RequestError('BUSY', 'this node has no memory left for more watchers');
    this.#parts = parts;
    this.#context = context;
    this.prefix = prefix;
    this.#cursor = cursor;
    this.#reader = new StateReader(parts, context);
    this.#reader.onRead = () => {
      if (this.#reader.open.size === maxOpenKeys / 2) this.#fetch();
    };
    for (const { member, ...fetched } of cursor.positions) this.#sources.set(member, idleAt(fetched));
    this.#fetch();
  }

  get hasNews(): boolean {
    return this.hasGap || this.#reader.hasStates;
  }

  /** True if a key cannot be read, or if so many journals fail that a change could be hidden. */
  get isStalled(): boolean {
    const replicas = this.#parts.topology().keyspaceById(this.#context.keyspaceId)?.replicas ?? 1;
    const failing = [...this.#sources.values()].filter(({ isFailing }) => isFailing);
    return this.#reader.isFailing || failing.length >= majority(replicas);
  }

  /** Reads a key again, whose value should have expired. */
  recheck(key: Uint8Array): void {
    const tracked = hasPrefix(key, this.prefix) ? this.#reader.track(nameOfBytes(key), key) : undefined;
    if (tracked !== undefined) this.#reader.signal(tracked, readAgain);
  }

  /** Removes and returns the states for one reply, with the cursor that follows them. */
  take(): { readonly states: KeyState[]; readonly cursor: ChangesCursor } {
    const reader = this.#reader;
    const states = reader.take();
    if (!reader.hasStates) this.#cursor = { ...this.#cursor, positions: this.#positions() };
    if (reader.tracked.size > 2 * rememberedKeys + reader.open.size)
      reader.forgetIdle(rememberedKeys + reader.open.size);
    this.#fetch();
    return { states, cursor: this.#cursor };
  }

  tick(): void {
    this.#reader.tick();
    if (this.#sharing !== this.#parts.topology().state.members.length) this.#fetch();
  }

  close(): void {
    this.#isClosed = true;
    for (const { shared } of this.#sources.values()) shared?.cancel();
    this.#reader.close();
    this.#context.memory.give(feedBytes);
  }

  /** For each member: the position before its first entry that still waits for a read. */
  #positions(): ChangesCursor['positions'] {
    const positions = new Map(
      Array.from(this.#sources, ([member, { fetched, shared }]) => [
        member,
        { member, ...(shared?.position() ?? fetched) },
      ]),
    );
    for (const { signals, reading = [] } of this.#reader.open) {
      for (const { from, after = Number.POSITIVE_INFINITY } of [...signals, ...reading]) {
        const held = positions.get(from);
        if (held !== undefined) held.position = Math.min(held.position, after);
      }
    }
    return [...positions.values()];
  }

  #fetch(): void {
    if (this.#isClosed || this.hasGap || this.#reader.open.size >= maxOpenKeys) return;
    for (const { id } of this.#parts.topology().state.members) {
      const source = this.#sources.get(id) ?? idleAt({ journal: 0, position: 0 });
      this.#sources.set(id, source);
      if (source.state === 'idle') void this.#ask(id, source);
    }
  }

  async #ask(member: string, source: Source): Promise<void> {
    const { since } = this.#cursor;
    const message = {
      type: 'journal-read',
      since,
      prefix: this.prefix,
      after: source.fetched,
      waitMs: memberWaitMs,
    } as const;
    source.state = 'asked';
    const reply = await askMember(this.#parts, member, this.#context.keyspaceId, message);
    if (this.#mustPause(source, reply?.entries.length ?? 0)) {
      await new Promise<void>((resume) => this.#parts.timers.set(busy.pauseMs, resume));
    }
    if (this.#isClosed) return;
    source.isFailing = reply === undefined;
    if (reply === undefined || !this.#accept(member, source, reply)) return this.#rest(source);
    if (reply.entries.length === 0 && !this.hasGap && this.#share(member, source)) return;
    source.state = 'idle';
    this.#fetch();
  }

  /** Returns false if the feed cannot use the shared poll. */
  #share(member: string, source: Source): boolean {
    const journal = { member, keyspaceId: this.#context.keyspaceId, since: this.#cursor.since };
    source.shared = this.#parts.quiet.wait(journal, this.prefix, source.fetched, (fetched, isFailing) => {
      this.#sharing -= 1;
      Object.assign(source, { fetched, isFailing, shared: undefined, state: 'idle' } satisfies Partial<Source>);
      if (isFailing) this.#rest(source);
      else this.#fetch();
    });
    if (source.shared !== undefined) this.#sharing += 1;
    return source.shared !== undefined;
  }

  #rest(source: Source): void {
    source.state = 'resting';
    this.#parts.timers.set(askAgainMs, () => (source.state = 'idle'));
  }

  #mustPause(source: Source, entries: number): boolean {
    const now = this.#parts.clock.monotonicMs();
    source.busyUntil = Math.min(Math.max(source.busyUntil, now) + entries * busy.msPerEntry, now + 2 * busy.burstMs);
    return source.busyUntil > now + busy.burstMs && entries < maxPollItems;
  }

  /** Returns false if there was no memory for all entries. */
  #accept(member: string, source: Source, { entries, through }: JournalReply): boolean {
    const reader = this.#reader;
    if (through === undefined) {
      this.hasGap = true;
      this.#context.wake();
      return true;
    }
    for (const { key, version, isExact, position } of entries) {
      const name = nameOfBytes(key);
      let tracked = reader.track(name, key);
      if (tracked === undefined) reader.forgetIdle(0);
      tracked ??= reader.track(name, key);
      if (tracked === undefined) {
        source.fetched = { journal: through.journal, position: position - 1 };
        return false;
      }
      reader.signal(tracked, { from: member, version, isExact, after: position - 1 });
    }
    source.fetched = through;
    return true;
  }
}

function idleAt(fetched: JournalPosition): Source {
  return { fetched, state: 'idle', shared: undefined, isFailing: false, busyUntil: 0 };
}
