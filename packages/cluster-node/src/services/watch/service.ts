/**
 * Coordinates watches. Owners report only that a key may have changed, and this member then reads it from a majority:
 *
 * 1. A client polls for its keys (client-keys.ts).
 * 2. This member subscribes to them at their owners (owner-subscriptions.ts), which signal each write (replica/watch/key-signals.ts).
 * 3. A signal causes a read (state-reader.ts, shared-reads.ts). A state that differs from the last one answers the poll.
 *
 * For a prefix the signals are the entries of the members' journals (change-polls.ts, replica/watch/journal.ts), and the keys are read
 * in batches (batched-reads.ts).
 */
import type { Changes, ChangesReply, KeyPoll, WatchReply } from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import type { IsGone } from '../../base/forget-members.ts';
import { KeyPolls } from '../../cluster/calls/long-polls.ts';
import type { Service } from '../../cluster/service.ts';
import { BatchedReads, type BatchedReadsParts } from './batched-reads.ts';
import { ChangePolls, type ChangePollsParts, type WatchClient } from './change-polls.ts';
import { ClientKeys, type ClientKeysParts } from './client-keys.ts';
import { type GotState, packedIn } from './found-state.ts';
import { LostJournals, type LostJournalsParts } from './lost-journals.ts';
import { OwnerSubscriptions } from './owner-subscriptions.ts';
import { QuietFeeds } from './quiet-feeds.ts';
import { SharedReads, type SharedReadsParts } from './shared-reads.ts';

type WatchesParts = Omit<ChangePollsParts, 'reads' | 'repairs' | 'quiet' | 'lost'> &
  BatchedReadsParts &
  LostJournalsParts &
  SharedReadsParts;

/** Counts the watches of one member's clients. */
export interface WatchLoad {
  /** The number of watched keys. A key counts once, however many clients watch it. */
  readonly keys: number;
  /** The number of prefix watchers that have finished their listing. */
  readonly feeds: number;
}

export class Watches implements Service {
  readonly #parts: WatchesParts;
  readonly #reads: SharedReads;
  readonly #batchedReads: BatchedReads;
  readonly #watcherParts: ClientKeysParts;
  readonly #keys: KeyPolls<GotState, ClientKeys>;
  readonly #changes: ChangePolls;
  readonly #lost: LostJournals;
  /** The subscriptions at the owners, by keyspace id. */
  readonly #owners = new Map<number, OwnerSubscriptions>();
  #isStopped = false;

  constructor(parts: WatchesParts) {
    const { clock, deadlineClock, follower, handshake, options, peers, random, ready } = parts;
    const { deadlines, exactMembers, self, stateOf, timers, topology } = parts;
    this.#parts = parts;
    this.#reads = new SharedReads(parts);
    this.#batchedReads = new BatchedReads(parts, this.#reads);
    this.#watcherParts = { clock, deadlineClock, self, stateOf, topology, reads: this.#reads };
    this.#lost = new LostJournals(parts);
    this.#changes = new ChangePolls({
      ...{ clock, follower, handshake, options, peers, random, ready, stateOf, timers, topology },
      deadlines,
      exactMembers,
      self,
      lost: this.#lost,
      repairs: this.#reads,
      quiet: new QuietFeeds(parts, () => this.#changes.feeds.size),
      reads: this.#batchedReads,
    });
    this.#keys = new KeyPolls(parts);
  }

  get load(): WatchLoad {
    const keys = [...this.#owners.values()].reduce((sum, { size }) => sum + size, 0);
    return { keys, feeds: this.#changes.feeds.size };
  }

  /** @throws RequestError NOT_READY */
  checkAvailable(): void {
    if (this.#isStopped || !this.#parts.ready())
      throw new RequestError('NOT_READY', 'this node is starting or stopping');
  }

  /** Calls `done` once. */
  pollKeys(client: WatchClient, poll: KeyPoll, done: (reply: WatchReply) => void): void {
    const { keyspaceId, memory, codecs } = client;
    const create = (wake: () => void): ClientKeys =>
      new ClientKeys(this.#watcherParts, this.#ownersIn(keyspaceId), { keyspaceId, memory, codecs, wake });
    this.#keys.serve(client, poll, create, ({ watcher, sent }, states, keys) => {
      const refused = keys?.refused.splice(0).map((key) => ({ key, ...noRoom })) ?? [];
      done({
        type: 'watch-reply',
        watcher,
        sent,
        states,
        refused,
        stalled: keys?.isStalled === true,
        ...packedIn(states),
      });
    });
  }

  /** Rejects as {@link ChangePolls.poll}. */
  pollChanges(client: WatchClient, poll: Changes): Promise<ChangesReply> {
    return this.#changes.poll(client, poll);
  }

  /** Ends the watchers of a client that has gone. Otherwise they end some seconds after their last poll. */
  closeFrom(from: unknown): void {
    this.#keys.closeFrom(from);
    this.#changes.feeds.closeFrom(from);
  }

  tick(): void {
    this.#lost.tick();
    this.#keys.tick();
    this.#changes.feeds.tick();
    this.#reads.tick();
    if (this.#keys.size === 0) this.#owners.clear();
  }

  /** Waiting polls are answered, so that a revoked token or a dropped keyspace ends its watches at once. */
  onTopology(): void {
    this.#lost.onTopology();
    for (const [keyspaceId, owners] of this.#owners) {
      owners.onTopology();
      if (this.#parts.topology().keyspaceById(keyspaceId) === undefined) this.#owners.delete(keyspaceId);
    }
    this.#keys.answerAll();
    this.#changes.onTopology();
  }

  /** Ends all watchers, and refuses new ones. */
  stop(): void {
    this.#isStopped = true;
    this.#keys.closeAll();
    this.#changes.feeds.closeAll();
  }

  forgetMembers(isGone: IsGone): void {
    this.#batchedReads.forgetMembers(isGone);
    for (const owners of this.#owners.values()) owners.forgetMembers(isGone);
  }

  #ownersIn(keyspaceId: number): OwnerSubscriptions {
    return this.#owners.getOrInsertComputed(keyspaceId, () => new OwnerSubscriptions(this.#parts, keyspaceId));
  }
}

const noRoom = { code: 'BUSY', message: 'this node has no memory left for more watched keys' };
