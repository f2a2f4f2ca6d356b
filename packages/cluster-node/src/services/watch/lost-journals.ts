/**
 * Decides whether a feed can do without the journal of a member that was removed.
 *
 * An owner logs each record that it stores, unless a move brings it. So if none of the member's ranges has moved since the feed's position
 * in its journal, each of its records that survives has an entry at a member that survives. Lost replicas are refilled by moves, so this
 * also covers a second loss.
 *
 * The removal must not take back a state that a watcher may have got. A majority of the watched owners had that state, so each range must
 * have had two of them, and may lack only one replica.
 *
 * This member trusts only the epochs that it has seen itself since it started.
 */
import type { TopologyKeyspace } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import { isVacant } from '../../cluster/topology/places.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { positionsPerMs } from '../../replica/watch/journal.ts';
import { type JournalPlace, maxSpreadMs } from './brief-places.ts';
import { watchedCentre } from './watch-level.ts';

export interface LostJournalsParts extends Uses<'deadlineClock' | 'ready'> {
  readonly clocks: { certainMs(): number };
  readonly topology: () => PlacedTopology;
}

/** None of a member's ranges has moved since this epoch, or since this position in its journal. */
interface Calm {
  readonly epoch: number;
  readonly position: number;
}

interface Loss {
  readonly calm: Calm;
  /** The keyspaces in which the removal has taken back no state. */
  readonly keyspaceIds: ReadonlySet<number>;
}

/**
 * A member may skip one epoch and still see every move. A member that lacks a range in one epoch can at most be copying that range in
 * the next, and logs nothing while it copies.
 */
export const maxEpochStep = 2;

/** A member remembers only this many removals. A cursor from before an earlier one gets a `reset`. */
const maxLosses = 16;

export class LostJournals {
  readonly #parts: LostJournalsParts;
  #followed: PlacedTopology;
  /** A member is missing while one of its ranges moves, and until the next tick. */
  readonly #calms = new Map<string, Calm>();
  /** The members of which a range is moving. */
  #moving: ReadonlySet<string>;
  readonly #losses = new Map<string, Loss>();

  constructor(parts: LostJournalsParts) {
    this.#parts = parts;
    this.#followed = parts.topology();
    this.#moving = membersInMoves(this.#followed);
    const { elastic, members } = this.#followed.state;
    if (elastic === undefined) for (const { id } of members) this.#calms.set(id, { epoch: 0, position: 0 });
  }

  /** Returns a position in the member's journal after which none of its ranges has moved, or undefined if none is known. */
  calmFrom(member: string): number | undefined {
    return this.#calms.get(member)?.position;
  }

  /** True if the other journals have each change that the removed member has logged after this place. */
  isCovered(member: string, keyspaceId: number, { position, afterEpoch }: JournalPlace): boolean {
    const loss = this.#losses.get(member);
    if (loss?.keyspaceIds.has(keyspaceId) !== true) return false;
    if (afterEpoch === undefined) return position >= loss.calm.position;
    // Such a place is the earlier one of the epoch and the position, if it has one.
    return afterEpoch >= loss.calm.epoch && (position === 0 || position >= loss.calm.position);
  }

  tick(): void {
    const { clocks, deadlineClock, ready } = this.#parts;
    const { epoch, members } = this.#followed.state;
    // The clock is corrected only when this member is ready.
    if (this.#calms.size + this.#moving.size === members.length || !ready()) return;
    const position = Math.ceil(Math.max(deadlineClock(), clocks.certainMs()) + maxSpreadMs) * positionsPerMs;
    for (const { id } of members) if (!this.#moving.has(id)) this.#calms.getOrInsert(id, { epoch, position });
  }

  onTopology(): void {
    const [before, now] = [this.#followed, this.#parts.topology()];
    this.#followed = now;
    const hasSeenAll = now.epoch - before.epoch <= maxEpochStep || now.state.elastic === undefined;
    if (!hasSeenAll) this.#calms.clear();
    const gone = new Set(before.state.members.flatMap(({ id }) => (now.member(id) === undefined ? id : [])));
    for (const member of gone) {
      const calm = this.#calms.get(member);
      this.#calms.delete(member);
      if (calm === undefined) continue;
      const keyspaceIds = (before.state.journals ?? []).flatMap(({ keyspaceId }) => {
        const keyspace = before.keyspaceById(keyspaceId);
        return keyspace !== undefined && keepsStates(before, keyspace, member, gone) ? keyspaceId : [];
      });
      this.#losses.set(member, { calm, keyspaceIds: new Set(keyspaceIds) });
    }
    this.#moving = membersInMoves(now);
    for (const member of this.#moving) this.#calms.delete(member);
    for (const member of this.#losses.keys()) {
      const isFormer = now.state.elastic?.former.includes(member) === true;
      if (!isFormer || this.#losses.size > maxLosses) this.#losses.delete(member);
    }
  }
}

/** Returns the members that hold, send or receive a range whose move has begun. */
function membersInMoves({ state: { elastic, members } }: PlacedTopology): ReadonlySet<string> {
  const indices = (elastic?.moving ?? []).flatMap(({ owners, step }) => (step ? [...owners, step.from, step.to] : []));
  return new Set(indices.flatMap((index) => members[index ?? -1]?.id ?? []));
}

/** True if each range of the member still has every state that a watcher can have read, after the members in `gone` are removed. */
function keepsStates(
  before: PlacedTopology,
  keyspace: TopologyKeyspace,
  member: string,
  gone: ReadonlySet<string>,
): boolean {
  const centre = watchedCentre(before, keyspace.id, member)?.name;
  const isWatched = (owner: string): boolean => centre === undefined || before.member(owner)?.dataCentre === centre;
  for (let partition = 0; partition < before.state.partitions; partition += 1) {
    const owners = before.owners(keyspace, partition);
    if (!owners.includes(member)) continue;
    const left = owners.filter((owner) => !isVacant(owner) && !gone.has(owner));
    if (left.length < owners.length - 1 || !left.some(isWatched)) return false;
  }
  return true;
}
