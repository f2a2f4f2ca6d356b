/** How a record goes from one owner of a range to another, so that what is newer stays, whatever happens meanwhile. */
import { compareKeys } from '@kv/anti-entropy';
import { type Ballot, compareBallots, majority, type Stamp } from '@kv/quorum';
import { type AnswerTo, type Question, type Refusal, type RegisterValue, versionBytesOfMeta } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { PlannedKey, RecordKey } from '../../base/range.ts';
import { isDropped, isExpired } from '../../base/record.ts';
import type { PeerRequests } from '../../cluster/calls/peer-requests.ts';
import { isVacant } from '../../cluster/topology/places.ts';
import { kindIn, ownersIn } from '../../cluster/topology/ranges.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { knownKeyspace, type RequestPlan } from '../../coordinator/request/request-plan.ts';
import type { StrongCoordinator } from '../../coordinator/strong/strong-coordinator.ts';
import type { AcceptorStore } from '../../replica/acceptor-store.ts';

interface RecordCopyParts extends Uses<'clock' | 'deadlineClock' | 'options' | 'self'> {
  readonly acceptors: AcceptorStore;
  readonly peers: PeerRequests;
  readonly strong: StrongCoordinator;
  readonly topology: () => PlacedTopology;
}

export class RecordCopy {
  readonly #parts: RecordCopyParts;

  constructor(parts: RecordCopyParts) {
    this.#parts = parts;
  }

  /**
   * Copies a record from one member to another. True: `to` now has this record, or a newer one.
   * @param readUnder the purge watermark of `from` when the comparison began; it may be higher by now
   */
  async copy(place: PlannedKey, from: string, to: string, readUnder: Stamp): Promise<boolean> {
    if (kindIn(this.#parts.topology(), place) === 'strong') return this.#copyRegister(place, from, to);
    const { partition, key } = place;
    const held = await this.#ask(from, place, {
      type: 'replica-read',
      partition,
      key,
      want: 'value',
      background: true,
    });
    if (held.type === 'error') return false;
    // Nothing there any more: then there is nothing to repair either.
    if (held.found !== 'value') return true;
    // Expired by a clock that is ahead: whoever still has the bytes may bring them, and until then this is owed.
    if (isDropped(held) && !isExpired(held, this.#parts.deadlineClock())) return false;
    const { meta, value } = held;
    // The receiver judges this record as it judges any other write.
    const write = { type: 'repair-write', partition, key, meta, value, watermark: readUnder } as const;
    return (await this.#ask(to, place, write)).type !== 'error';
  }

  async #copyRegister(place: PlannedKey, from: string, to: string): Promise<boolean> {
    const { partition, key } = place;
    const held = await this.#ask(from, place, {
      type: 'register-query',
      partition,
      key,
      want: 'value',
      background: true,
    });
    if (held.type === 'error') return false;
    if (held.accepted?.value === undefined) return held.accepted === undefined;
    const { ballot, value } = held.accepted;
    const taken = await this.#ask(to, place, { type: 'accept', partition, key, ballot, value });
    if (taken.type === 'error' || taken.outcome === 'accepted') return taken.type !== 'error';
    await this.#confirm(place);
    const after = await this.#ask(to, place, {
      type: 'register-query',
      partition,
      key,
      want: 'ballot',
      background: true,
    });
    return after.type !== 'error' && after.accepted !== undefined && compareBallots(after.accepted.ballot, ballot) >= 0;
  }

  /** Whether the owner's record of the key has exactly this version, as hash trees count it; false also if the owner does not answer. */
  async holds(owner: string, place: PlannedKey, version: Uint8Array): Promise<boolean> {
    const { partition, key } = place;
    const held = await this.#ask(owner, place, {
      type: 'replica-read',
      partition,
      key,
      want: 'version',
      background: true,
    });
    if (held.type === 'error' || held.found === 'absent') return false;
    return compareKeys(versionBytesOfMeta(held.meta), version) === 0;
  }

  /**
   * Takes a register from a copy that is being dropped. True once the owners that stay can do without that copy's value.
   *
   * The value is offered as the accept that its proposer sent, or would have sent. If a promise forbids that, the owners agree on the key
   * anew, and their majority knows whether the value was ever chosen. If too many places are vacant for a majority, no round can succeed
   * before they are filled, so no promise can matter. This member then takes the newer value, as a member does that fills a place.
   */
  async takeFromDropped(at: RecordKey, ballot: Ballot, value: RegisterValue): Promise<boolean> {
    const { acceptors, self, topology } = this.#parts;
    const place = { epoch: topology().epoch, ...at };
    const request = { type: 'accept', partition: at.partition, key: at.key, ballot, value } as const;
    const owners = ownersIn(topology(), at);
    if (owners.filter((owner) => !isVacant(owner)).length < majority(owners.length)) {
      return new Promise((done) => acceptors.takeIfNewer(place, request, done));
    }
    const taken = await this.#ask(self, place, request);
    return taken.type !== 'error' && (taken.outcome === 'accepted' || this.#confirm(place));
  }

  /** Runs a round that changes nothing, to get past a promise that its proposer may never use. True if a majority agreed. */
  async #confirm(place: PlannedKey): Promise<boolean> {
    const { topology, strong, clock, deadlineClock, options } = this.#parts;
    const { partition, keyspaceId } = place;
    if (topology().keyspaceById(keyspaceId) === undefined) return false;
    const planAgain = (): RequestPlan => {
      const keyspace = knownKeyspace(topology(), keyspaceId);
      const replicas = topology().owners(keyspace, partition);
      return { keyspace, place, replicas, needed: majority(replicas.length), epoch: topology().epoch };
    };
    const startedAt = clock.monotonicMs();
    const times = { startedAt, deadline: startedAt + options.requestTimeoutMs, nowMs: deadlineClock() };
    const request = { keyspaceId, plan: planAgain(), planAgain, ...times };
    return new Promise((done) => strong.confirm(request, (failure) => done(failure === undefined)));
  }

  #ask<Asking extends Question>(to: string, at: PlannedKey, message: Asking): Promise<AnswerTo<Asking> | Refusal> {
    const { keyspaceId, epoch } = at;
    return this.#parts.peers.call({ to, keyspaceId, epoch, message, isRepair: true });
  }
}
