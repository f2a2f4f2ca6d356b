/**
 * Subscribes to the keys that this member's clients watch in one keyspace, at all the owners that it reads. There is one subscription
 * for each owner, however many keys and watchers there are.
 *
 * No change is missed. An owner signals each key when it is subscribed, and after each later write. If a subscription fails, its keys count
 * as signalled, because the owner may have stored a write and died.
 */
import { type ReplicaWatchReply, Subscription } from '@kv/wire';
import { nameOfBytes } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { forgetIn, type IsGone } from '../../base/forget-members.ts';
import { memberWaitMs } from '../../cluster/calls/long-polls.ts';
import { isVacant } from '../../cluster/topology/places.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { askAgainMs, askMember, type AskMemberParts } from './ask-member.ts';
import { readAgain, type Signal } from './signals.ts';
import { watchedOwners } from './watch-level.ts';

export interface KeyListener {
  signal(name: string, signal: Signal): void;
}

export interface OwnerSubscriptionsParts extends AskMemberParts, Uses<'self'> {
  readonly topology: () => PlacedTopology;
}

interface SubscribedKey {
  readonly key: Uint8Array;
  owners: readonly string[];
  readonly listeners: Set<KeyListener>;
}

export class OwnerSubscriptions {
  readonly #parts: OwnerSubscriptionsParts;
  readonly #keyspaceId: number;
  readonly #keys = new Map<string, SubscribedKey>();
  readonly #subscriptions = new Map<string, Subscription<ReplicaWatchReply>>();

  constructor(parts: OwnerSubscriptionsParts, keyspaceId: number) {
    this.#parts = parts;
    this.#keyspaceId = keyspaceId;
  }

  get size(): number {
    return this.#keys.size;
  }

  /** @param key must not change afterwards */
  add(name: string, key: Uint8Array, listener: KeyListener): void {
    const subscribed = this.#keys.getOrInsertComputed(name, () => ({ key, owners: [], listeners: new Set() }));
    subscribed.listeners.add(listener);
    this.#move(name, subscribed, this.#ownersOf(key));
  }

  remove(name: string, listener: KeyListener): void {
    const subscribed = this.#keys.get(name);
    if (subscribed?.listeners.delete(listener) !== true || subscribed.listeners.size > 0) return;
    this.#keys.delete(name);
    this.#move(name, subscribed, []);
  }

  /** Moves the subscriptions to the present owners of their keys. */
  onTopology(): void {
    for (const [name, subscribed] of this.#keys) {
      // Read the key again, because the last signals of a former owner are lost when its subscription ends.
      if (this.#move(name, subscribed, this.#ownersOf(subscribed.key))) this.#signal(name, readAgain);
    }
  }

  forgetMembers(isGone: IsGone): void {
    forgetIn(isGone, this.#subscriptions);
  }

  #ownersOf(key: Uint8Array): readonly string[] {
    const topology = this.#parts.topology();
    const keyspace = topology.keyspaceById(this.#keyspaceId);
    if (keyspace === undefined) return [];
    return watchedOwners({ topology, keyspace, partition: topology.partitionOf(key) }, this.#parts.self).replicas;
  }

  /** Returns true if the key has lost an owner. */
  #move(name: string, subscribed: SubscribedKey, owners: readonly string[]): boolean {
    const before = subscribed.owners;
    const former = before.filter((owner) => !owners.includes(owner));
    subscribed.owners = owners;
    for (const owner of former) this.#subscriptions.get(owner)?.remove(name);
    for (const owner of owners)
      if (!before.includes(owner) && !isVacant(owner)) this.#at(owner).add(name, subscribed.key);
    return former.length > 0;
  }

  #signal(name: string, signal: Signal): void {
    for (const listener of this.#keys.get(name)?.listeners ?? []) listener.signal(name, signal);
  }

  #at(owner: string): Subscription<ReplicaWatchReply> {
    const known = this.#subscriptions.get(owner);
    if (known !== undefined) return known;
    const { ready, timers } = this.#parts;
    let isFailing = false;
    const subscription: Subscription<ReplicaWatchReply> = new Subscription({
      waitMs: memberWaitMs,
      ask: async (poll) => {
        const reply = await askMember(
          this.#parts,
          owner,
          this.#keyspaceId,
          { type: 'replica-watch', ...poll },
          poll.waitMs,
        );
        return reply ?? Promise.reject(new Error('no answer'));
      },
      answered: ({ signals }) => {
        isFailing = false;
        for (const { key, version, isExact } of signals)
          this.#signal(nameOfBytes(key), { from: owner, version, isExact });
      },
      failed: (_, resume) => {
        if (!isFailing) for (const name of subscription.names) this.#signal(name, readAgain);
        isFailing = true;
        if (ready()) timers.set(askAgainMs, resume);
      },
    });
    this.#subscriptions.set(owner, subscription);
    return subscription;
  }
}
