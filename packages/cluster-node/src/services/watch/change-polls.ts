/**
 * Serves the polls of clients that watch a prefix. Their cursor says which of three steps is due:
 *
 * 1. Start: note the epoch, and then the end of every journal. A later write is after one of these positions.
 * 2. List the keys, page by page. An earlier write is in the listing.
 * 3. Follow the journals (change-feed.ts).
 *
 * If a journal has lost unread entries, or its member has left, the client gets `reset` and starts again.
 */
import { majority } from '@kv/quorum';
import {
  type Changes,
  type ChangesCursor,
  type ChangesReply,
  copyBytes,
  decodeChangesCursor,
  encodeChangesCursor,
  type KeyState,
  maxPollItems,
  nameOfBytes,
  scanFilter,
  WireError,
} from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import { LongPolls, type PollOrigin, unknownWatcher } from '../../cluster/calls/long-polls.ts';
import type { TopologyFollower } from '../../cluster/consensus/topology-follower.ts';
import { journalOf } from '../../cluster/topology/journal-settings.ts';
import { knownKeyspace } from '../../coordinator/request/request-plan.ts';
import type { Scanner } from '../../coordinator/scan/page-scan.ts';
import type { ScanEntry, ScanResult } from '../../coordinator/scan/scan-request.ts';
import { askAgainMs, askMember } from './ask-member.ts';
import { ChangeFeed, type ChangeFeedParts } from './change-feed.ts';
import { ListingSlots } from './listing-slots.ts';
import type { WatchMemory } from './state-reader.ts';

export interface ChangePollsParts extends ChangeFeedParts, Uses<'options' | 'random'> {
  readonly follower: TopologyFollower;
  readonly scanner: Scanner;
}

/** The client of a poll. */
export interface WatchClient extends PollOrigin {
  readonly memory: WatchMemory;
}

type Step = Partial<Omit<ChangesReply, 'type' | 'cursor'>> & { readonly cursor: ChangesCursor | undefined };

const noBytes = new Uint8Array(0);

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
    const { cursor, ...step } = await this.#step(client, request);
    const text = cursor === undefined ? {} : { cursor: encodeChangesCursor(cursor) };
    return { type: 'changes-reply', ...unknownWatcher, states: [], stalled: false, ...step, ...text };
  }

  async #step(client: WatchClient, request: Changes): Promise<Step> {
    const { follower, topology } = this.#parts;
    const { keyspaceId } = client;
    const { prefix } = request;
    const cursor = request.cursor && readCursor(request.cursor, prefix);
    if (cursor === undefined) return this.#start(keyspaceId, prefix, undefined);
    if (cursor.epoch > topology().epoch || this.#namesStranger(cursor)) {
      await new Promise<void>((done, refused) => follower.refresh((error) => (error ? refused(error) : done())));
    }
    if (!this.#isCurrent(cursor, keyspaceId)) return this.#start(keyspaceId, prefix, cursor);
    const step =
      cursor.listing === undefined ? this.#follow(client, request, cursor) : this.#list(client, prefix, cursor);
    return (await step) ?? this.#start(keyspaceId, prefix, cursor);
  }

  /**
   * True if the cursor has a position in the journal of a member that this one does not know. It may be from another cluster. If that had
   * the same members, the ids of their journals differ, and the feed finds a gap.
   */
  #namesStranger({ positions }: ChangesCursor): boolean {
    const topology = this.#parts.topology();
    return positions.some(({ member }) => topology.member(member) === undefined);
  }

  /** False if the cursor is of another cluster, another keyspace or earlier journals, or if a member has taken its journal away. */
  #isCurrent(cursor: ChangesCursor, keyspaceId: number): boolean {
    if (this.#namesStranger(cursor)) return false;
    const { state } = this.#parts.topology();
    const isSameJournal = cursor.keyspaceId === keyspaceId && cursor.since === journalOf(state, keyspaceId)?.since;
    return isSameJournal && cursor.epoch <= state.epoch && cursor.lastFormer === state.elastic?.former.at(-1);
  }

  /** @param outdated the cursor that the client had, if any */
  async #start(keyspaceId: number, prefix: Uint8Array, outdated: ChangesCursor | undefined): Promise<Step> {
    const { stateOf, topology } = this.#parts;
    const { name, replicas } = knownKeyspace(topology(), keyspaceId);
    const { state } = topology();
    const since = journalOf(state, keyspaceId)?.since;
    if (since === undefined) {
      throw new RequestError(
        'CHANGES_NOT_KEPT',
        `keyspace ${name} keeps no changes: give it the setting changesKeptMs (kv keyspace change ${name} --changes-kept 1d)`,
      );
    }
    const message = { type: 'journal-read', since, prefix: noBytes, waitMs: 0 } as const;
    const ends = await Promise.all(
      state.members.map(async ({ id }) => {
        let code: string | undefined;
        const reply = await askMember(this.#parts, id, keyspaceId, message, (failure) => (code = failure));
        return { id, end: reply?.through, hasNoJournal: code === 'NOT_READY' };
      }),
    );
    // A member without an end is read from its oldest entry, which causes a reset if its journal lacks older ones. So a live member that
    // is about to begin its journal is waited for.
    const missing = ends.filter(({ end }) => end === undefined);
    const hasMajority = missing.length <= replicas - majority(replicas);
    if (missing.some(({ id, hasNoJournal }) => stateOf(id) === 'alive' && (hasNoJournal || !hasMajority))) {
      return this.#stall(outdated);
    }
    const positions = ends.flatMap(({ id, end }) => (end === undefined ? [] : [{ member: id, ...end }]));
    const lastFormer = state.elastic?.former.at(-1);
    const origin = {
      keyspaceId,
      since,
      filter: scanFilter({ prefix }),
      epoch: state.epoch,
      ...(lastFormer && { lastFormer }),
    };
    return { cursor: { ...origin, positions, listing: noBytes }, ...(outdated && { event: 'reset' }) };
  }

  /** Resolves to undefined if the listing began in another founding of the cluster. */
  async #list(
    { keyspaceId, memory }: WatchClient,
    prefix: Uint8Array,
    cursor: ChangesCursor,
  ): Promise<Step | undefined> {
    const { options, scanner, topology } = this.#parts;
    const { listing, ...following } = cursor;
    const { name: keyspace, mode } = knownKeyspace(topology(), keyspaceId);
    const request = {
      ...{ keyspace, prefix, limit: maxPollItems, settled: true },
      cursor: listing?.length === 0 ? undefined : listing,
      level: mode === 'strong' ? undefined : ('quorum' as const),
    };
    // A page must fit into a small budget too.
    const bytes = Math.min(options.scanPageBytes, Math.floor(options.requestBytes / 16));
    const read = await this.#listings.during(async () => {
      if (!memory.take(bytes)) return undefined;
      const scanning = new Promise<ScanResult>((done) => scanner.scan(request, done));
      return { page: await scanning.catch(unlessInvalidCursor).finally(() => memory.give(bytes)) };
    });
    if (read === undefined) return this.#stall(cursor);
    const { page } = read;
    if (page === undefined) return undefined;
    if (page.outcome !== 'page') return this.#stall(cursor);
    const states = page.entries.map(listedState);
    if (page.cursor === undefined) return { states, event: 'synced', cursor: following };
    return { states, cursor: { ...following, listing: page.cursor } };
  }

  /** Resolves to undefined if the feed has found a gap. */
  #follow(client: WatchClient, request: Changes, cursor: ChangesCursor): Promise<Step | undefined> {
    const { keyspaceId, memory } = client;
    const known = this.feeds.find(client, request.watcher);
    const continues =
      known?.sent === request.received && nameOfBytes(known.watcher.prefix) === nameOfBytes(request.prefix);
    if (known !== undefined && (!continues || known.isWaiting)) this.feeds.close(known);
    const create = (wake: () => void): ChangeFeed =>
      new ChangeFeed(this.#parts, { keyspaceId, memory, wake }, copyBytes(request.prefix), cursor);
    const poll = this.feeds.find(client, request.watcher) ?? this.feeds.open(client, create);
    const feed = poll.watcher;
    for (const key of request.expired) feed.recheck(key);
    return new Promise((done) => {
      poll.wait(request.waitMs, () => {
        poll.sent += 1;
        if (feed.hasGap) this.feeds.close(poll);
        done(feed.hasGap ? undefined : { watcher: poll.id, sent: poll.sent, stalled: feed.isStalled, ...feed.take() });
      });
    });
  }

  /** Answers that the step must be repeated. The pause keeps the client from spinning. */
  #stall(cursor: ChangesCursor | undefined): Promise<Step> {
    return new Promise((done) => this.#parts.timers.set(askAgainMs, () => done({ cursor, stalled: true })));
  }
}

/** @throws RequestError INVALID_CURSOR */
function readCursor(bytes: Uint8Array, prefix: Uint8Array): ChangesCursor {
  let cursor: ChangesCursor;
  try {
    cursor = decodeChangesCursor(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new RequestError('INVALID_CURSOR', 'this is not a cursor of changes: pass one unchanged', { cause: error });
  }
  if (cursor.filter === scanFilter({ prefix })) return cursor;
  throw new RequestError('INVALID_CURSOR', 'the cursor belongs to another prefix: pass the same one');
}

function unlessInvalidCursor(error: unknown): undefined {
  if (error instanceof RequestError && error.code === 'INVALID_CURSOR') return undefined;
  throw error;
}

function listedState(entry: ScanEntry): KeyState {
  const { key, version, context, siblings = [entry] } = entry;
  return { key, values: siblings, version, context } as KeyState;
}
