/**
 * The rules under which the cluster removes a member that stays down. A removal is final, so each rule errs on the side
 * of waiting. docs/operations/healing.md says what would go wrong without each of them.
 */
import { majority } from '@kv/quorum';
import type { TopologyMember, TopologyState } from '@kv/wire';
import { shellWord } from '@kv/wire/internal';
import type { Range } from '../../base/range.ts';
import { hasSteppedBack } from '../../cluster/health/member-health.ts';
import { type HealthOf, remedyFor } from '../../cluster/health/remedy.ts';
import { serversFor } from '../../cluster/topology/automatic-placement.ts';
import { centresOf } from '../../cluster/topology/data-centres.ts';
import { distinctRanges } from '../../cluster/topology/distinct-ranges.ts';
import { dataCentreOf, rackOf } from '../../cluster/topology/failure-domains.ts';
import { machinesOf } from '../../cluster/topology/machines.ts';
import { copiesWanted, isVacant, stayingOwners } from '../../cluster/topology/places.ts';
import { ownersIn } from '../../cluster/topology/ranges.ts';
import { withRemoved } from '../../cluster/topology/removed-members.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import type { MemberChange } from '../rebalance/member-change.ts';

/** The members of one machine that are down. They are removed together. */
export type Lost = readonly [TopologyMember, ...TopologyMember[]];

export interface Situation {
  readonly topology: PlacedTopology;
  /** True if the member answers. */
  readonly isUp: (member: string) => boolean;
  readonly healthOf: HealthOf;
  /** True if the member has lost keys of the range. It is called only for ranges of the lost members. */
  readonly hasDamage: (member: string, range: Range) => boolean;
  /** The ranges in which members have reported damage. A member has damage either in all other ranges or in none of them. */
  readonly damaged?: readonly Range[];
}

/** The reason why members that are down have not been removed. */
export interface Hold {
  /** One of the rules of docs/operations/healing.md. */
  readonly rule: string;
  /** A readable explanation. */
  readonly because: string;
}

/**
 * Returns the first half of the advice for a machine that is down; the caller appends the last resort. The status gives
 * advice from the first second of an outage, when most members are only restarting or waiting for their disk.
 */
export function firstAid(lost: Lost, { healthOf }: Situation): string {
  return lost.some(({ id }) => hasSteppedBack(healthOf(id)))
    ? 'check its disk: the node still runs, and returns once the disk works. If the disk is broken,'
    : 'start it if its process has ended. If it is gone for good,';
}

/** The advice for all of these members that do not answer. */
export function remedyAmong(ids: readonly (string | undefined)[], { topology, isUp, healthOf }: Situation): string {
  const away = topology.state.members.filter(({ id }) => ids.includes(id) && !isUp(id));
  return remedyFor(away, healthOf);
}

/** Returns why the members must stay, or undefined if this rule lets them go. */
type Rule = (lost: Lost, situation: Situation) => string | undefined;

/** The simulator disables one of these rules at a time, to prove that it would detect the missing rule. */
export interface HealingRules {
  /**
   * Returns when a majority of the voters will each have missed the members for the whole time, or undefined if too few
   * of them count the time.
   * @param votes the times that are left for the voters that count
   */
  readonly dueInMs: (votes: readonly number[], voters: number) => number | undefined;
  readonly failureDomain: Rule;
  readonly liveOwners: Rule;
  readonly enoughMembers: Rule;
  readonly oneAtATime: Rule;
  /** The change that removes the members. It is refused if the others lack room, or if data could be lost. */
  readonly removal: (lost: Lost) => MemberChange;
  /** Notes the removed members in the topology, so that they may join again. */
  readonly remember: typeof withRemoved;
}

export const healingRules: HealingRules = {
  dueInMs: (votes, voters) => votes.toSorted((a, b) => a - b)[majority(voters) - 1],
  failureDomain,
  liveOwners,
  enoughMembers,
  oneAtATime,
  removal: ([first, ...others]) => ({
    kind: 'remove',
    name: first.name,
    alongWith: others.map(({ name }) => name),
    isHealing: true,
  }),
  remember: withRemoved,
};

/** Returns the first rule about the placement of copies that forbids the removal. */
export function placementHold(rules: HealingRules, lost: Lost, situation: Situation): Hold | undefined {
  const named = [
    ['failure-domain', rules.failureDomain],
    ['too-few-owners', rules.liveOwners],
    ['too-few-members', rules.enoughMembers],
    ['one-at-a-time', rules.oneAtATime],
  ] as const;
  for (const [rule, check] of named) {
    const because = check(lost, situation);
    if (because !== undefined) return { rule, because };
  }
  return undefined;
}

/** Groups members by their machine. */
export function byMachine(state: TopologyState, members: readonly TopologyMember[]): Lost[] {
  if (members.length === 0) return [];
  const machineOf = machinesOf(state);
  const groups = new Map<string, Lost>();
  for (const member of members) {
    const others = groups.get(machineOf(member));
    groups.set(machineOf(member), others === undefined ? [member] : [...others, member]);
  }
  return [...groups.values()];
}

/** If a whole rack or data centre is silent, the network or the power has failed, and its servers will be back. */
function failureDomain([member]: Lost, { topology: { state }, isUp }: Situation): string | undefined {
  const centre = state.members.filter((other) => dataCentreOf(other) === dataCentreOf(member));
  const { name, dataCentre } = member;
  const advice = (command = `kv invite --replace ${name}`): string => `if it is gone for good, run ${command}`;
  if (!centre.some(({ id }) => isUp(id))) {
    return `all of the data centre ${dataCentreOf(member)} is down: ${advice(dataCentre && `kv remove --data-centre ${shellWord(dataCentre)}`)}`;
  }
  const rack = centre.filter((other) => rackOf(other) === rackOf(member));
  if (rack.some(({ id }) => isUp(id)) || byMachine(state, rack).length === 1) return undefined;
  return `all machines of the rack ${member.rack} are down: ${advice()}`;
}

function liveOwners(lost: Lost, situation: Situation): string | undefined {
  const { topology, isUp, damaged = [], hasDamage } = situation;
  const isLost = (member: string | undefined): boolean => lost.some(({ id }) => id === member);
  for (const range of [...distinctRanges(topology), ...damaged]) {
    const owners = ownersIn(topology, range);
    const { step } = topology.moveOf(range) ?? {};
    if (!owners.some(isLost) && !isLost(step?.from) && !isLost(step?.to)) continue;
    // During a handover, the replica is still at the sender.
    const holders = owners.map((owner) => (owner === step?.to ? step.from : owner));
    const live = holders.filter((holder): holder is string => holder !== undefined && isUp(holder));
    const harmed = live.filter((holder) => hasDamage(holder, range));
    if (live.length - harmed.length >= majority(owners.length)) continue;
    const damage = harmed[0] === undefined ? '' : `, and ${topology.member(harmed[0])?.name} has corrupted data`;
    const keyspace = topology.keyspaceById(range.keyspaceId)?.name;
    const found = `${live.length} of the ${owners.length} replicas of some keys of keyspace ${keyspace} answer`;
    const advice = `First ${remedyAmong([...holders, lost[0].id], situation)}, or run kv invite --replace ${lost[0].name}`;
    return `only ${found}${damage}: acknowledged writes could be lost. ${advice}`;
  }
  return undefined;
}

function enoughMembers(lost: Lost, situation: Situation): string | undefined {
  const { topology, isUp } = situation;
  const { state } = topology;
  const left = stayingOwners(state, () => true).filter(({ id }) => isUp(id));
  const centre = dataCentreOf(lost[0]);
  const near = left.filter((other) => dataCentreOf(other) === centre);
  for (const keyspace of state.keyspaces) {
    const tooFew = (members: number, copies: number, where = ''): string =>
      `${firstAid(lost, situation)} add a server: ${members} nodes are left${where}, and keyspace ${keyspace.name} has ${copies} replicas`;
    const copies = copiesWanted(state, keyspace);
    const copiesNear = centresOf(state, keyspace)?.[centre] ?? 0;
    if (near.length < copiesNear) return tooFew(near.length, copiesNear, ` in ${centre}`);
    const usable = serversFor(state, keyspace, left).length;
    if (usable < copies) return tooFew(usable, copies);
  }
  return undefined;
}

/**
 * Delays a removal while missing replicas are being restored. A move that waits for a member that is down delays nothing,
 * because only the removal of that member lets the move continue.
 */
function oneAtATime(_: Lost, { topology, isUp }: Situation): string | undefined {
  const restoring = (topology.state.elastic?.moving ?? []).filter((range) => {
    const keyspace = topology.keyspaceById(range.keyspaceId);
    const { owners = [], step } = topology.moveOf(range) ?? {};
    if (keyspace === undefined || !(owners.some(isVacant) || step?.kind === 'fill')) return false;
    const sender = step?.from === undefined ? [] : [step.from];
    const needed = [...owners, ...sender, ...topology.targetOwners(keyspace, range.partition)];
    return needed.every((member) => isVacant(member) || isUp(member));
  });
  return restoring.length === 0
    ? undefined
    : `the missing replicas of ${restoring.length} ranges must be restored first`;
}
