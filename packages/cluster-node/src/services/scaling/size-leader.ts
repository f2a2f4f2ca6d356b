/**
 * The leader's side of the autoscaler. It asks the policy once a second, and has the voters agree on the result: the
 * wanted number of members, the leaves that are cancelled, and the floor.
 */
import type { ScalingTold, TopologyMember, TopologyState } from '@kv/wire';
import type { ScalingOutlook } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import type { FloorStep, ScalingDecision, ScalingPorts, ScalingSituation } from '../../base/scaling-ports.ts';
import { shorten } from '../../base/shorten.ts';
import type { TopologyChanger } from '../../cluster/consensus/topology-changer.ts';
import { emptyElastic } from '../../cluster/topology/next-ring.ts';
import { scalingSettingsOf, withScalingSettings } from '../../cluster/topology/scaling-settings.ts';
import { withLeavesCancelled } from '../rebalance/automatic-leaves.ts';
import { hasBlockedMoves } from '../room/blocked-moves.ts';
import { countStaying, describeSituation, downMembers, type Known, type SituationParts } from './situation.ts';

export interface SizeLeaderParts extends SituationParts, Uses<'faults' | 'log'> {
  readonly agree: TopologyChanger['agree'];
  readonly changer: Pick<TopologyChanger, 'neededMs'>;
}

export type Decided = Omit<ScalingTold, 'type'>;
type Size = Pick<Decided, 'members' | 'rule' | 'because' | 'dataCentres'>;

interface Outcome {
  /** 0 if the cluster has the size that it wants. */
  readonly wanted: number;
  readonly kept: readonly TopologyMember[];
  readonly floor: readonly FloorStep[] | undefined;
}

/** If the wanted number is not reached within this time, the leader decides again. */
const wantedTimeoutMs = 900_000;
const agreeWithinMs = 2000;
const noShrinking = { rule: 'waits', because: 'replicas wait for disk space, so no node may leave' };

export class SizeLeader {
  readonly #parts: SizeLeaderParts;
  /** The wanted number, and when it last changed. */
  #wanted = { at: 0, value: 0 };
  /** The number of members at the last decision. */
  #members = 0;
  /** The members that were down when the wanted number was decided. Every member notes them, because it may become the leader. */
  #countedDown: readonly TopologyMember[] = [];
  #logged = '';
  #isAgreeing = false;

  constructor(parts: SizeLeaderParts) {
    this.#parts = parts;
  }

  /** Call it once a second while another member leads. */
  standBy(): void {
    const { stateOf, topology } = this.#parts;
    const { state } = topology();
    if (!state.elastic?.wanted) this.#countedDown = downMembers(state, stateOf);
    this.#members = countStaying(state);
    this.#noteWanted(state);
  }

  /**
   * @param last the latest decision that this member knows, perhaps of another leader
   * @returns undefined during an agreement: a new decision would only revert the number that is being agreed on
   */
  decide(ports: ScalingPorts, loadOf: Known['loadOf'], last: Decided | undefined): Decided | undefined {
    if (this.#isAgreeing) return undefined;
    const { policy, acts, decidesDuringMoves = false } = ports;
    const { faults, room, stateOf, topology } = this.#parts;
    const { state } = topology();
    const { wanted } = state.elastic ?? emptyElastic;
    const { paused } = scalingSettingsOf(state);
    const members = countStaying(state);
    // A higher number has counted the members that were down. It is too high once one of them returns or is removed.
    const hasReturned = this.#countedDown.some(({ id }) => stateOf(id) === 'alive');
    const isTooHigh = (hasReturned || members < this.#members) && wanted > members;
    // Operators may have added more members than were wanted.
    const isOutdated = isTooHigh || (this.#members <= wanted && wanted < members);
    this.#members = members;
    // A member that has restarted does not know why the number was wanted.
    const pending = last?.members === wanted && wanted !== members && !isOutdated && !paused ? last : undefined;
    const count = pending === undefined ? 0 : Math.max(0, wanted - members);
    const starting = { count, dataCentre: pending?.dataCentres?.[0] };
    const { situation, hotSpot } = describeSituation(this.#parts, { loadOf, starting, decidesDuringMoves });
    const proposed = policy.decide(situation);
    const isBlocked = proposed.members < members && hasBlockedMoves(topology(), room);
    const latest = isBlocked ? { ...noShrinking, members } : sizeOf(proposed);
    const isWaiting = situation.waitingFor !== undefined;
    // While the policy has to wait, it may have counted only some of the members.
    const chosen = isWaiting ? (pending ?? { ...latest, members }) : reconciled(latest, pending, members);
    const size = paused ? pausedAt(members, chosen) : sizeOf(chosen);
    if (pending?.members !== size.members) this.#countedDown = downMembers(state, stateOf);
    this.#log(size, members, acts);
    const isTooLate =
      this.#noteWanted(state) >= wantedTimeoutMs && wanted > 0 && size.members === wanted && wanted !== members;
    // This recurs every second until the members have agreed that the number is no longer wanted.
    if (acts && isTooLate) faults.report('autoscaler-not-followed', { members, wanted });
    const names = acts && !paused && !isWaiting ? (proposed.cancelLeaves ?? []) : [];
    const cancellable = situation.loads.flatMap(({ name, leaving }) => (leaving === 'automatic' ? [name] : []));
    const kept = state.members.filter(({ name }) => names.includes(name) && cancellable.includes(name));
    // A number is wanted only until it is reached. After that, operators may add and remove members freely.
    const isWanted = acts && !isTooLate && size.members !== members + kept.length;
    this.#agreeOn(state, { wanted: isWanted ? size.members : 0, kept, floor: acts ? proposed.floor : undefined }, size);
    const outlook = outlookOf(proposed, size, situation);
    return { acts, ...size, ...(size.rule === 'hot' && hotSpot && { hotSpot }), ...(outlook && { outlook }) };
  }

  /** Returns for how long the present number has been wanted. */
  #noteWanted({ elastic: { wanted } = emptyElastic }: TopologyState): number {
    const now = this.#parts.clock.monotonicMs();
    if (wanted !== this.#wanted.value) this.#wanted = { at: now, value: wanted };
    return now - this.#wanted.at;
  }

  #log({ members: wanted, rule, because }: Size, members: number, acts: boolean): void {
    const change = wanted === members ? '' : `${members} ${wanted}`;
    if (change !== '' && change !== this.#logged) {
      this.#parts.log.info('autoscaler-decided', { members, wanted, rule, because, acts });
    }
    this.#logged = change;
  }

  #agreeOn(state: TopologyState, outcome: Outcome, { because }: Size): void {
    const { agree, changer, log } = this.#parts;
    if (withOutcome(state, outcome) === state) return;
    const premises = premisesIn(state);
    // Moves make an epoch every second, so a decision must hold in a later one too.
    const next = (current: TopologyState): TopologyState =>
      premisesIn(current) === premises ? withOutcome(current, outcome) : current;
    this.#isAgreeing = true;
    agree(next, Math.max(agreeWithinMs, changer.neededMs), (result) => {
      this.#isAgreeing = false;
      if (result.outcome !== 'changed') return;
      const { members, elastic = emptyElastic } = result.topology;
      const stays = ({ id }: TopologyMember): boolean =>
        members.some((member, index) => member.id === id && !elastic.leaving.includes(index));
      for (const { name } of outcome.kept.filter(stays)) log.info('leave-cancelled', { member: name, because });
    });
  }
}

function sizeOf({ members, rule, because, dataCentres }: Size): Size {
  return { members, rule, because, ...(dataCentres && { dataCentres }) };
}

/** Returns the decision that counts, if an earlier one has not been carried out yet. */
function reconciled(latest: Size, pending: Size | undefined, members: number): Size {
  if (pending === undefined) return latest;
  // Until a member starts to leave, the load may shift to the data centre that could spare it.
  if (pending.members < members) return latest.members === pending.members && !latest.dataCentres ? pending : latest;
  // The wanted number cannot say that the missing servers belong to different data centres.
  const isElsewhere = latest.members > pending.members && latest.dataCentres?.[0] !== pending.dataCentres?.[0];
  return latest.members === pending.members || isElsewhere ? pending : latest;
}

function pausedAt(members: number, unpaused: Size): Size {
  const advice = unpaused.members === members ? '' : `, and would choose ${unpaused.members}: ${unpaused.because}`;
  return { members, rule: 'paused', because: shorten(`the autoscaler is paused${advice}`) };
}

/** A frame takes only finite numbers, and a move that cannot end has no duration. */
function outlookOf(
  { needed, floor = [], hold, growth, rule }: ScalingDecision,
  size: Size,
  { dataCentres }: ScalingSituation,
): ScalingOutlook | undefined {
  // The policy also remembers the steps of data centres that were renamed or removed, but these hold no node.
  const names: (string | undefined)[] = dataCentres?.map(({ name }) => name) ?? [undefined];
  const highest = new Map<string | undefined, number>();
  for (const { dataCentre, members } of floor.filter((step) => names.includes(step.dataCentre))) {
    highest.set(dataCentre, Math.max(members, highest.get(dataCentre) ?? 0));
  }
  const outlook = {
    ...(needed !== undefined && { needed }),
    ...(highest.size > 0 && { floor: [...highest.values()].reduce((sum, members) => sum + members) }),
    ...(hold !== undefined && rule === size.rule && Number.isFinite(hold.forMs ?? 0) && { hold }),
    ...(growth !== undefined && Number.isFinite(growth.ms) && { growth }),
  };
  return Object.keys(outlook).length > 0 ? outlook : undefined;
}

/** A text of all that a decision rests on. It is void in a topology with another one. */
function premisesIn(state: TopologyState): string {
  const { members, elastic = emptyElastic } = state;
  const { floor: _, ...settings } = scalingSettingsOf(state);
  return JSON.stringify([members.map(({ id }) => id), elastic.leaving, elastic.paused, elastic.wanted, settings]);
}

function withOutcome(state: TopologyState, outcome: Outcome): TopologyState {
  const { wanted, kept, floor } = outcome;
  const stored = withScalingSettings(state, floor === undefined ? {} : { floor });
  const { elastic = emptyElastic } = stored;
  if (kept.length === 0 && stored === state && wanted === elastic.wanted) return state;
  const next = { ...stored, elastic: { ...elastic, wanted } };
  const ids = kept.map(({ id }) => id);
  return ids.length > 0 ? withLeavesCancelled(next, ids) : { ...next, epoch: state.epoch + 1 };
}
