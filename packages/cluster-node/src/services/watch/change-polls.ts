/**
 * Serves the polls of clients that watch a prefix. Their cursor says which of three steps is due:
 *
 * 1. Start: note the epoch, and then the ends of the journals (feed-start.ts). A later write is after one of these positions.
 * 2. List the keys, page by page. An earlier write is in the listing.
 * 3. Follow the journals (change-feed.ts).
 *
 * A feed that starts now skips step 2. If unread entries are gone, the client gets `reset`. It then starts again, unless its feed starts
 * now.
 */
import type { Changes, ChangesReply, FeedOptions } from '@kv/wire';
import { type ChangesCursor, copyBytes, encodeChangesCursor, maxPollItems } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import { type LongPoll, LongPolls, type PollOrigin, unknownWatcher } from '../../cluster/calls/long-polls.ts';
import type { TopologyFollower } from '../../cluster/consensus/topology-follower.ts';
import { journalOf } from '../../cluster/topology/journal-settings.ts';
import { knownKeyspace } from '../../coordinator/request/request-plan.ts';
import { planScan, type ScanEntry, type ScanRequest, type ScanResult } from '../../coordinator/scan/scan-request.ts';
import { askAgainMs } from './ask-member.ts';
import { ChangeFeed, type ChangeFeedParts } from './change-feed.ts';
import { filterOf, readCursor } from './cursor-filter.ts';
import { cursorOf, formerAfter, progressOf } from './feed-cursor.ts';
import { FeedSources, type FeedSourcesParts } from './feed-sources.ts';
import { startOfFeed } from './feed-start.ts';
import { type FoundState, packedIn, plainLengthOf } from './found-state.ts';
import { hasLoggedExpiry } from './listed-expiries.ts';
import { ListingSlots } from './listing-slots.ts';
import type { WatchMemory } from './state-reader.ts';
import { watchLevel } from './watch-level.ts';

export interface ChangePollsParts extends ChangeFeedParts, Uses<'options' | 'random'> {
  readonly deadlines: { of(keyspaceId: number): { readonly isBuilt: boolean } | undefined };
  readonly follower: TopologyFollower;
  readonly lost: ChangeFeedParts['lost'] & FeedSourcesParts['lost'];
}

/** The client of a poll. */
export interface WatchClient extends PollOrigin {
  readonly memory: WatchMemory;
  /** The codecs in which the client accepts the values of states. Default: none. */
  readonly codecs?: readonly number[] | undefined;
  /** Reads a page like any scan of this client, so it waits while the member is overloaded. Rejects with a RequestError. */
  readonly scan: (request: ScanRequest) => Promise<ScanResult>;
}

interface Step extends Partial<Omit<ChangesReply, 'type' | 'cursor' | 'details' | 'sent'>> {
  readonly states?: readonly FoundState[];
  readonly cursor: ChangesCursor | undefined;
  /** The sizes of the values, if their bytes were already removed from the states. */
  readonly lengths?: readonly number[];
  readonly expiriesFromMs?: number;
}

const noBytes = new Uint8Array(0);
const defaults: FeedOptions = { startsNow: false, values: true };

export class ChangePolls {
  readonly feeds: LongPolls<ChangeFeed>;
  readonly #parts: ChangePollsParts;
  readonly #listings: ListingSlots;

  constructor(parts: ChangePollsParts) {
    this.#parts = parts;
    this.feeds = new LongPolls(parts);
    this.#listings = new ListingSlots(parts.timers);
  }

  /** Rejects with a RequestError: INVALID_CURSOR, CHANGES_NOT_KEPT, BUSY, and those of a scan. */
  async poll(client: WatchClient, request: Changes): Promise<ChangesReply> {
    const { options } = request;
    const { cursor, lengths, expiriesFromMs = 0, states = [], ...step } = await this.#step(client, request);
    const text = cursor === undefined ? {} : { cursor: encodeChangesCursor(cursor) };
    const reply: ChangesReply = {
      type: 'changes-reply',
      ...unknownWatcher,
      sent: sentAfter(request, { states, ...step }),
      states,
      stalled: false,
      ...step,
      ...text,
    };
    if (options === undefined) return reply;
    // All nodes begin to index deadlines in the same epoch. So this node assumes that their indexes are built when its own index is built.
    const details = { expiriesFromMs, isIndexing: this.#parts.deadlines.of(client.keyspaceId)?.isBuilt === false };
    if (options.values) return { ...reply, details: { ...details, lengths: [] }, ...packedIn(states) };
    const sizes = lengths ?? states.flatMap(({ values }) => values.map(plainLengthOf));
    return { ...reply, states: states.map(withoutValues), details: { ...details, lengths: sizes } };
  }

  /** Answers the waiting polls with a cursor of the new epoch. */
  onTopology(): void {
    for (const feed of this.feeds.watchers()) feed.onTopology();
    this.feeds.answerAll();
  }

  async #step(client: WatchClient, request: Changes): Promise<Step> {
    const { keyspaceId } = client;
    const cursor = request.cursor && readCursor(request.cursor, request);
    if (cursor === undefined) return this.#start(keyspaceId, request, undefined);
    const running = cursor.listing === undefined ? this.#runningFeed(client, request, cursor) : undefined;
    const step = running === undefined ? this.#resume(client, request, cursor) : this.#follow(running, request);
    return (await step) ?? this.#start(keyspaceId, request, cursor);
  }

  /** Returns the feed whose last reply the client has got. Any other feed that the request names is closed. */
  #runningFeed(client: WatchClient, request: Changes, cursor: ChangesCursor): LongPoll<ChangeFeed> | undefined {
    const known = this.feeds.find(client, request.watcher);
    if (known === undefined) return undefined;
    const isSameJournal = cursor.since === journalOf(this.#parts.topology().state, client.keyspaceId)?.since;
    const continues = known.sent === request.received && known.watcher.filter === cursor.filter;
    if (isSameJournal && continues && !known.isWaiting) return known;
    this.feeds.close(known);
    return undefined;
  }

  /** Continues from the cursor alone. Resolves to undefined if changes may be missing. */
  async #resume(client: WatchClient, request: Changes, cursor: ChangesCursor): Promise<Step | undefined> {
    const parts = this.#parts;
    const { keyspaceId, memory } = client;
    // Only a reply with details can name its compressed values.
    const codecs = request.options && client.codecs;
    let progress = progressOf(parts, keyspaceId, cursor);
    if (progress === undefined && this.#mayBeAhead(cursor)) {
      await new Promise<void>((done, refused) => parts.follower.refresh((error) => (error ? refused(error) : done())));
      progress = progressOf(parts, keyspaceId, cursor);
    }
    if (progress === undefined) return undefined;
    const prefix = copyBytes(request.prefix);
    const sources = new FeedSources(
      parts,
      { keyspaceId, prefix, startsNow: request.options?.startsNow === true },
      progress,
    );
    if (sources.hasGap) return undefined;
    if (cursor.listing !== undefined) return this.#list({ ...client, codecs }, { ...request, prefix }, cursor);
    const selection = { prefix, segment: request.options?.segment };
    const create = (wake: () => void): ChangeFeed =>
      new ChangeFeed(parts, { keyspaceId, memory, codecs, wake }, selection, cursor, sources);
    return this.#follow(this.feeds.open(client, create), request);
  }

  /** True if the cursor names an epoch or a member that this member does not know. */
  #mayBeAhead({ epoch, lastFormer, positions }: ChangesCursor): boolean {
    const topology = this.#parts.topology();
    if (epoch > topology.epoch || formerAfter(topology.state, lastFormer) === undefined) return true;
    return positions.some(({ member }) => topology.member(member) === undefined);
  }

  /** @param outdated the cursor that the client had, if any */
  async #start(keyspaceId: number, request: Changes, outdated: ChangesCursor | undefined): Promise<Step> {
    const { topology } = this.#parts;
    const keyspace = knownKeyspace(topology(), keyspaceId);
    const { name } = keyspace;
    const { state } = topology();
    const since = journalOf(state, keyspaceId)?.since;
    if (since === undefined) {
      throw new RequestError(
        'CHANGES_NOT_KEPT',
        `keyspace ${name} keeps no changes: give it the setting changesKeptMs (kv keyspace change ${name} --changes-kept 1d)`,
      );
    }
    const startsNow = request.options?.startsNow === true;
    const progress = await startOfFeed(this.#parts, { keyspace, since, prefix: request.prefix, startsNow });
    const cursor = progress && cursorOf(this.#parts, state, { keyspaceId, since, filter: filterOf(request) }, progress);
    if (cursor === undefined) return this.#stall(outdated);
    if (startsNow) return { cursor, event: outdated ? 'reset' : 'synced' };
    return { cursor: { ...cursor, listing: noBytes }, ...(outdated && { event: 'reset' }) };
  }

  /** Resolves to undefined if the listing began in a cluster with another bootstrap id. */
  async #list(
    { keyspaceId, memory, codecs, scan }: WatchClient,
    { prefix, received, options: { segment, values } = defaults }: Changes,
    cursor: ChangesCursor,
  ): Promise<Step | undefined> {
    const { options, topology } = this.#parts;
    const { listing, ...following } = cursor;
    const keyspace = knownKeyspace(topology(), keyspaceId);
    const request = {
      ...{ keyspace: keyspace.name, prefix, segment, values, codecs, limit: limitAfter(received), settled: true },
      cursor: listing?.length === 0 ? undefined : listing,
      level: keyspace.mode === 'strong' ? undefined : watchLevel(keyspace),
    };
    // A page must fit into a small budget too.
    const bytes = Math.min(options.scanPageBytes, Math.floor(options.requestBytes / 16));
    const page = await this.#listings.during(async () => {
      if (!memory.take(bytes)) return undefined;
      return await scan(request)
        .catch(asOutcome)
        .finally(() => memory.give(bytes));
    });
    if (page?.outcome === 'INVALID_CURSOR') return undefined;
    if (page?.outcome !== 'page') return this.#stall(cursor);
    const listed = page.entries.flatMap((entry) => entry.siblings ?? [entry]);
    if (await hasLoggedExpiry(this.#parts, cursor, listed)) return this.#stall(cursor);
    const found = { states: page.entries.map(listedState), lengths: listed.map(({ length }) => length) };
    // `synced` has the cursor of the last page. So a client that takes one change in each run would never get past the last key.
    const only = request.limit === 1 ? page.entries[0] : undefined;
    const next = page.cursor ?? (only && this.#cursorAfter(request, only.key));
    if (next === undefined) return { ...found, event: 'synced', cursor: following };
    return { ...found, cursor: { ...following, listing: next } };
  }

  /** Returns the cursor with which this scan continues after the key. */
  #cursorAfter(request: ScanRequest, after: Uint8Array): Uint8Array | undefined {
    const topology = this.#parts.topology();
    const plan = planScan(topology, { ...request, cursor: undefined }, 0);
    return plan.cursorAt({ partition: topology.partitionOf(after), after })?.cursor;
  }

  /** Resolves to undefined if the feed has found a gap. */
  #follow(poll: LongPoll<ChangeFeed>, request: Changes): Promise<Step | undefined> {
    const feed = poll.watcher;
    for (const key of request.expired) feed.recheck(key);
    return new Promise((done) => {
      poll.wait(request.waitMs, () => {
        if (feed.hasGap) this.feeds.close(poll);
        const unreadable = request.wantsUnreadable === true ? feed.unreadable : undefined;
        const stall = { stalled: feed.isStalled, ...(unreadable && { unreadable }) };
        const news = feed.hasGap ? undefined : feed.take(limitAfter(request.received));
        if (news !== undefined) poll.sent = sentAfter(request, news);
        done(news && { watcher: poll.id, expiriesFromMs: feed.expiriesFromMs, ...stall, ...news });
      });
    });
  }

  /** Tells the client to repeat the step. The pause keeps the client from polling in a tight loop. */
  #stall(cursor: ChangesCursor | undefined): Promise<Step> {
    return new Promise((done) => this.#parts.timers.set(askAgainMs, () => done({ cursor, stalled: true })));
  }
}

/**
 * Returns the most changes in the next reply. A client can store only the cursor at the end of a reply. So its replies have 1, 2, 4 …
 * changes, and a client that stops anywhere keeps at least half of its work.
 */
function limitAfter(received: number): number {
  return Math.min(received + 1, maxPollItems);
}

/** See `ChangesReply.sent`. A `reset` counts, so that the feed notices if that reply is lost. */
function sentAfter({ received }: Changes, { states = [], event }: Pick<Step, 'states' | 'event'>): number {
  return (received + states.length + Number(event === 'reset')) % 2 ** 48;
}

/** Returns a refusal after which the listing can continue, and throws any other error. */
function asOutcome(error: unknown): { readonly outcome: 'BUSY' | 'INVALID_CURSOR' } {
  const code = error instanceof RequestError ? error.code : undefined;
  if (code === 'BUSY' || code === 'INVALID_CURSOR') return { outcome: code };
  throw error;
}

function listedState(entry: ScanEntry): FoundState {
  const { key, version, context, siblings = [entry] } = entry;
  return { key, values: siblings, version, context } as FoundState;
}

function withoutValues(state: FoundState): FoundState {
  return { ...state, values: state.values.map((each) => ({ ...each, value: noBytes })) };
}
