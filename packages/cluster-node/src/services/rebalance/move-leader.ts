/**
 * Drives the moves of the whole cluster, at the member that leads. It does no harm if two do, or if it stops at any moment: what is due
 * follows from the topology and from what members report.
 */
import { features, type MoveReport, type MovesTold, type TopologyState } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { StateOf } from '../../base/member-state.ts';
import { numberOfRange } from '../../base/range.ts';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import type { TopologyChanger } from '../../cluster/consensus/topology-changer.ts';
import type { Incarnations } from '../../cluster/membership/incarnations.ts';
import { maxRanges } from '../../cluster/topology/change-keyspace.ts';
import { copiesOf, countCopies } from '../../cluster/topology/data-centres.ts';
import { emptyElastic, growRing, ownersInSteps, withRing } from '../../cluster/topology/next-ring.ts';
import { isLeaving } from '../../cluster/topology/places.ts';
import { RingTopology } from '../../cluster/topology/ring-topology.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { withVotersFor } from '../../cluster/topology/voters.ts';
import { advance, type MoveFacts } from './advance.ts';
import { withoutIdle } from './member-change.ts';
import { isOver } from './next-places.ts';

type Next = (current: TopologyState) => TopologyState;

export interface MoveLeaderParts extends Uses<'clock' | 'ready' | 'self' | 'slices'> {
  readonly agree: TopologyChanger['agree'];
  readonly handshake: Handshake;
  readonly leader: () => string | undefined;
  readonly incarnations: Incarnations;
  readonly stateOf: StateOf;
  readonly topology: () => PlacedTopology;
}

/** An epoch costs every member something, however few steps it is for. So it waits for others, but no longer than this. */
const longestWaitMs = 1000;
/** To look for what is due goes through all ranges that move. If nothing was, that is done again after this. */
const lookAgainMs = 250;
const agreeWithinMs = 2000;
/** A member that was not heard for so long is not waited for any more. */
const awayMs = 30_000;
/** A future owner that was not heard for so long never came: as a member it would keep deletions from being forgotten. */
const missingMs = 600_000;

export class MoveLeader {
  readonly #parts: MoveLeaderParts;
  /** What members told last of the copies that they take over, by the number of the range. */
  readonly #reports = new Map<string, ReadonlyMap<number, MoveReport>>();
  /** Those that are to leave and said that they keep no hints: they take none any more. */
  readonly #drained = new Set<string>();
  readonly #silentSince = new Map<string, number>();
  /** Whether the next epoch is being computed or agreed on. */
  #isBusy = false;
  #nextAt = 0;
  #lookAt = 0;
  /** The members and the numbers of copies for which the ring was computed last. */
  #computedFor = '';

  constructor(parts: MoveLeaderParts) {
    this.#parts = parts;
  }

  /** A member told how far its copies are. */
  hear(from: string, { reports, hintsLeft }: MovesTold): void {
    if (hintsLeft === 0) this.#drained.add(from);
    else this.#drained.delete(from);
    this.#reports.set(from, new Map(reports.map((report) => [numberOfRange(report), report])));
  }

  /** To be called now and then, and when a member has told something. */
  tick(): void {
    const { self, clock, topology, leader } = this.#parts;
    const now = clock.monotonicMs();
    if (leader() !== self) {
      // Everything that this member knew when it last drove the moves may be out of date.
      this.#reports.clear();
      this.#drained.clear();
      this.#silentSince.clear();
      this.#computedFor = '';
      return;
    }
    const current = topology();
    const { state } = current;
    for (const id of this.#drained) if (!isLeaving(id, state)) this.#drained.delete(id);
    if (this.#isBusy || now < this.#lookAt || (now < this.#nextAt && !this.#isHalfOver(state))) return;
    this.#listen(state, now);
    if (state.elastic === undefined) return this.#correctFirstLayout(current, now);
    if (this.#changeRing(state)) return;
    const next = this.#steps(current, now).find((step) => step(state) !== state);
    if (next === undefined) this.#lookAt = now + lookAgainMs;
    else this.#agree(next);
  }

  /**
   * Members of all releases must compute the same first ring and the same first voters. That ring may leave out a very light member, so
   * that keys lack a copy, and those voters may share a rack. Both are corrected once all members run and can read such a change.
   */
  #correctFirstLayout(topology: PlacedTopology, now: number): void {
    const { handshake, slices, stateOf } = this.#parts;
    const { state } = topology;
    const { members, keyspaces, partitions } = state;
    const isUp = (member: string): boolean => stateOf(member) === 'alive';
    this.#lookAt = now + lookAgainMs;
    if (!members.every(({ id }) => isUp(id) && handshake.knowsFeature(id, features.elastic, false))) return;
    const lacksCopies = keyspaces.some(
      (each) => topology.targetOwners(each, 0).length < countCopies(copiesOf(state, each)),
    );
    if (lacksCopies && partitions * keyspaces.length <= maxRanges) {
      this.#isBusy = true;
      void slices
        .run(ownersInSteps(state))
        .then((owners) =>
          this.#agree((current) => (current.epoch === state.epoch ? withRing(current, { owners }) : current)),
        );
    } else if (new Set(state.owners).size > 3 && withVotersFor(state, isUp) !== state) {
      // Up to three members have no choice of voters, and two founders keep their two.
      this.#agree((current) => withVotersFor(current, isUp));
    }
  }

  /** Whether half of the steps under way, or more, are over but for the next epoch. */
  #isHalfOver({ elastic = emptyElastic, members }: TopologyState): boolean {
    const steps = elastic.moving.filter(({ step }) => step !== undefined);
    const over = steps.filter((range) =>
      isOver(range, (member, since, what) => this.#hasDone(members[member]?.id ?? '', range, since, what)),
    );
    return 2 * over.length >= steps.length;
  }

  readonly #hasDone: MoveFacts['hasDone'] = (member, range, since, what) => {
    const report = this.#reports.get(member)?.get(numberOfRange(range));
    return report?.since === since && (report.done === what || (report.done === 'taken' && what === 'copied'));
  };

  #agree(next: Next): void {
    const { agree, clock, ready } = this.#parts;
    this.#isBusy = true;
    this.#nextAt = clock.monotonicMs() + longestWaitMs;
    agree(next, agreeWithinMs, ({ outcome }) => {
      this.#isBusy = false;
      // A ring that was not agreed on is computed once more.
      if (outcome !== 'changed') this.#computedFor = '';
      else if (ready()) this.tick();
    });
  }

  #listen({ members }: TopologyState, now: number): void {
    const { stateOf } = this.#parts;
    const silent = members.map(({ id }) => id).filter((id) => ['down', 'unheard'].includes(stateOf(id)));
    for (const id of this.#silentSince.keys()) if (!silent.includes(id)) this.#silentSince.delete(id);
    for (const id of silent) if (!this.#silentSince.has(id)) this.#silentSince.set(id, now);
  }

  /**
   * A member that is alive and owns nothing is new, and gets its part of the ring; a member that is to leave loses its part.
   * @returns whether the next epoch is for that
   */
  #changeRing(state: TopologyState): boolean {
    const isUp = (member: string): boolean => this.#parts.stateOf(member) === 'alive';
    const having = new Set(state.owners);
    const isMisplaced = (id: string, index: number): boolean =>
      state.elastic?.leaving.includes(index) === true ? having.has(index) : !having.has(index) && isUp(id);
    const names = state.members
      .filter(({ id }, index) => isMisplaced(id, index))
      .map(({ id }) => id)
      .join();
    // A member that is to leave keeps its part while too few others could hold the copies.
    const input = names && JSON.stringify([names, state.keyspaces.map((each) => copiesOf(state, each))]);
    if (input === this.#computedFor) return false;
    this.#computedFor = input;
    if (names === '') return false;
    this.#isBusy = true;
    void this.#parts.slices.run(growRing(state, isUp)).then((grown) =>
      this.#agree((current) => {
        if (current.epoch === state.epoch) return withRing(current, grown);
        // Something else was agreed on meanwhile: the next turn computes it anew.
        this.#computedFor = '';
        return current;
      }),
    );
    return true;
  }

  /** The functions that compute the next epoch. The first one that changes anything is used: moves go before voters and members. */
  #steps(topology: PlacedTopology, now: number): Next[] {
    const { incarnations, stateOf } = this.#parts;
    const isUp = (member: string): boolean => stateOf(member) === 'alive';
    const silentMs = (member: string): number => now - (this.#silentSince.get(member) ?? now);
    const facts: MoveFacts = {
      isUp,
      isAway: (member) => silentMs(member) >= awayMs,
      hasDone: this.#hasDone,
    };
    const parting = {
      // A member that never started keeps no hints, and cannot say so. A member that is down may have met only other members, and may still
      // keep hints.
      isDrained: (member: string) =>
        this.#drained.has(member) || (stateOf(member) === 'unheard' && !incarnations.knows(member)),
      isMissing: (member: string) => silentMs(member) >= missingMs,
    };
    return [
      (current) => advance(current === topology.state ? topology : new RingTopology(current, topology), facts),
      (current) => withVotersFor(current, isUp),
      (current) => withoutIdle(current, parting),
    ];
  }
}
