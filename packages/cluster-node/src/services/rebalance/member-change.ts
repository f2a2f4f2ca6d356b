/**
 * Computes the next topology when a member joins, leaves, is removed or changes its weight. A joining server is a
 * member at once. It gets its share of the ring when the leader sees it alive, or inherits the share of the member that
 * it replaces. A leaving server stays a member until it has handed over its ranges, hints and journals.
 */
import type { TopologyMember, TopologyState } from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import type { StateOf } from '../../base/member-state.ts';
import { atOnce, type Steps } from '../../base/time-slices.ts';
import { serversFor } from '../../cluster/topology/automatic-placement.ts';
import { centresOf } from '../../cluster/topology/data-centres.ts';
import { memberOf } from '../../cluster/topology/first-topology.ts';
import { withHeir } from '../../cluster/topology/heirs.ts';
import { withKeepers } from '../../cluster/topology/journal-keepers.ts';
import { neighboursOf, newcomerProblem, newMachineProblem, rackBeside } from '../../cluster/topology/machines.ts';
import { checkMoveCount, checkUp, mustCountMoves } from '../../cluster/topology/move-checks.ts';
import { emptyElastic, growRing, ownersInSteps, withRing } from '../../cluster/topology/next-ring.ts';
import { copiesWanted, countSharing, isLeaving, stayingOwners } from '../../cluster/topology/places.ts';
import { awaitedUntilMs, withRemoved, withSuccessor } from '../../cluster/topology/removed-members.ts';
import { presentRack } from '../../cluster/topology/renamed-racks.ts';
import { type MemberConfig, nextName } from '../../cluster/topology/topology-config.ts';
import { mostPartitions } from '../split/split.ts';
import { checkFewerWanted, withLeaveMarked } from './automatic-leaves.ts';
import { withoutCentres } from './centre-removal.ts';
import { type CentreNaming, hasCentre, readyFor, usualCentre, withCentreNamed } from './centre-changes.ts';
import { inheritsShare, withNewMember } from './join-beside.ts';
import { addressTaken, checkCanJoin } from './join-checks.ts';
import { type RackNaming, withRackNamed } from './rack-changes.ts';
import {
  adviceOnLostCentre,
  deadNamed,
  memberNamed,
  recovered,
  type RemovalOptions,
  removedByHealing,
  withoutDead,
  withoutMembers,
} from './removal.ts';

interface RoomOptions {
  /** If true, the change is made even if a member seems to lack headroom. The move still pauses before it fills a disk. */
  readonly ignoreRoom?: boolean | undefined;
}

export type MemberChange =
  | (RemovalOptions & {
      readonly kind: 'join';
      /**
       * A missing name, weight, rack or data centre is taken from the member that the server replaces. Without such a
       * member, the server gets the next free name and the weight 1. On a machine with other members,
       * it gets their rack and a part of their weight.
       */
      readonly member: Omit<MemberConfig, 'name'> & { readonly name?: string | undefined };
      /** The name of a permanently failed member, whose share the new one inherits. Healing may have removed it already. */
      readonly instead?: string | undefined;
      /**
       * The id that this server had before healing removed it. It gets its weight, rack and data centre back, and its name
       * if that is still free.
       */
      readonly formerly?: string | undefined;
    })
  | (RoomOptions & {
      readonly kind: 'leave';
      readonly name: string;
      /**
       * True if the caller follows the autoscaler, which may then cancel the leave. Such a leave is refused with NOT_WANTED
       * unless fewer members are wanted and the member's hand-backs are complete. Repeating it without this flag makes it final.
       */
      readonly automatic?: boolean | undefined;
    })
  /** Changes a member's share of the data. `weight` is its capacity relative to the other members. */
  | (RoomOptions & { readonly kind: 'weigh'; readonly name: string; readonly weight: number })
  /** Assigns members to a data centre, or renames their data centre. No replica moves. */
  | CentreNaming
  /** Puts members into a rack, or renames their rack. No replica moves. */
  | RackNaming
  /** Removes a member that is down for good. `alongWith` names further such members, which are removed in the same epoch. */
  | (RemovalOptions &
      RoomOptions & {
        readonly kind: 'remove';
        readonly name: string;
        readonly alongWith?: readonly string[];
        /** True if healing requests the removal. Healing cannot give consent to a loss of data. */
        readonly isHealing?: boolean;
      })
  /** Removes all lost members when most voters are lost for good. `lost` has the names of these members. */
  | (RemovalOptions & { readonly kind: 'recover'; readonly lost: readonly string[] })
  /**
   * Gives up data centres that are down for good, even if most voters were there. Their keyspaces keep the other
   * replicas.
   */
  | (RemovalOptions & RoomOptions & { readonly kind: 'remove-centres'; readonly dataCentres: readonly string[] });

/**
 * @returns the same state if the member has already joined, is already leaving, or already has that weight
 * @throws RequestError MEMBER_LEFT, TOO_MANY_MEMBERS, NAME_TAKEN, ADDRESS_TAKEN, UNKNOWN_MEMBER, TOO_FEW_MEMBERS,
 *   MEMBER_DOWN, MEMBER_ALIVE, DATA_LOSS, NOT_WANTED; NOT_SUPPORTED if too many ranges would move at once
 */
export function changeMembers(...given: Parameters<typeof changeMembersInSteps>): TopologyState {
  return atOnce(changeMembersInSteps(...given));
}

/** Like {@link changeMembers}, in time slices. The ring is cached, so a following call of `changeMembers` does not compute it again. */
export function* changeMembersInSteps(
  state: TopologyState,
  asked: MemberChange,
  stateOf: StateOf,
): Steps<TopologyState> {
  const change = asked.kind === 'join' ? afterHealing(state, asked) : asked;
  // The weight in the options of a returning server is that of its whole machine, so it does not count as an explicit weight.
  const namesWeight = asked.kind === 'join' && asked.member.weight !== undefined && asked.formerly === undefined;
  const changed =
    change.kind === 'join'
      ? yield* joined(...asFormerMember(state, change), namesWeight, stateOf)
      : yield* changedBy(state, change, stateOf);
  if (change.kind === 'join' && change.instead === undefined) checkShareLeft(state, changed);
  // A member that asks to join again only changes its address.
  const isKnown = change.kind === 'join' && state.members.some(({ id }) => id === change.member.id);
  if (changed !== state && !isKnown && mustCountMoves(state)) yield* countMoves(changed, change);
  // A recovery must proceed with the remaining machines, however few they are.
  const problem =
    change.kind === 'recover' || change.kind === 'remove-centres' ? undefined : newMachineProblem(state, changed);
  if (problem !== undefined) throw problem;
  return changed;
}

/** @throws RequestError NOT_SUPPORTED */
function* countMoves(changed: TopologyState, change: MemberChange): Steps<void> {
  const { kind } = change;
  const isRepair = kind === 'join' ? change.instead !== undefined : kind !== 'leave' && kind !== 'weigh';
  // A join or a leave moves nothing yet: the leader changes the ring in a later epoch.
  const planned = isRepair || kind === 'weigh' ? changed : withRing(changed, yield* growRing(changed));
  checkMoveCount(planned.elastic?.moving.length ?? 0, isRepair ? 'repair' : 'planned');
}

function* changedBy(state: TopologyState, change: Exclude<MemberChange, Join>, stateOf: StateOf): Steps<TopologyState> {
  switch (change.kind) {
    case 'leave':
      return leaving(state, memberNamed(state, change.name), change.automatic === true, stateOf);
    case 'weigh':
      return yield* weighed(state, memberNamed(state, change.name), change.weight, stateOf);
    case 'name-data-centre':
      return withCentreNamed(state, change);
    case 'name-rack':
      return withRackNamed(state, change);
    case 'remove': {
      const leaver = memberNamed(state, change.name);
      // Count only the replicas that each keyspace will keep. The surplus ones cannot be dropped while this member is down,
      // so they must not block its removal.
      const keyspaces = state.keyspaces.map((each) => ({ ...each, replicas: copiesWanted(state, each) }));
      const { alongWith = [] } = change;
      const staying = stayingOwners(state, () => true).filter(({ name }) => !alongWith.includes(name));
      checkEnoughRemain(
        { ...state, keyspaces },
        leaver,
        staying,
        `replace the node: kv invite --replace ${leaver.name}${adviceOnLostCentre(state, [leaver.id], stateOf)}`,
      );
      const gone = [change.name, ...alongWith].map((name) => deadNamed(state, name, stateOf));
      return yield* withoutDead(state, gone, change, stateOf, { by: change.isHealing ? 'healing' : 'operator' });
    }
    case 'recover':
      return yield* recovered(state, change, stateOf);
    case 'remove-centres':
      return yield* withoutCentres(state, change, stateOf);
  }
}

type Join = MemberChange & { kind: 'join' };

/**
 * If healing has removed the member that is to be replaced, the server simply joins, with that member's settings. The member stays on the
 * list of removed ones, because its disk may still return with writes that no other has.
 */
function afterHealing(state: TopologyState, change: Join): Join {
  const gone = change.instead === undefined ? undefined : removedByHealing(state, change.instead);
  if (gone === undefined) return change;
  const [place = gone] = neighboursOf(state.members, change.member);
  const { name = gone.name, weight = gone.weight, rack = place.rack } = change.member;
  const dataCentre = centreOnReturn(state, change.member, place);
  return { ...change, instead: undefined, member: { ...change.member, name, weight, rack, dataCentre } };
}

/** Returns the data centre of a returning server. The server's own settings may still have a name from before a renaming. */
function centreOnReturn(
  state: TopologyState,
  { dataCentre }: Join['member'],
  known: Pick<TopologyMember, 'dataCentre'>,
): string | undefined {
  return dataCentre !== undefined && hasCentre(state, dataCentre) ? dataCentre : (known.dataCentre ?? dataCentre);
}

/**
 * If healing has removed the joining server, restores its earlier settings, and takes it off the list of removed
 * members.
 */
function asFormerMember(state: TopologyState, change: Join): [TopologyState, Join] {
  const { healing, members } = state;
  const former = healing?.removed.find(({ id }) => id === change.formerly);
  if (former === undefined) return [state, change];
  const { name, ...settings } = former;
  const isFree = !members.some((member) => member.name === name);
  const member = {
    ...settings,
    ...(isFree && { name }),
    ...change.member,
    // The server's own settings, and its entry too, may be older than a change of racks.
    rack: neighboursOf(members, change.member)[0]?.rack ?? former.rack ?? change.member.rack,
    dataCentre: centreOnReturn(state, change.member, former),
  };
  return [withSuccessor(state, former.id, member.id), { ...change, member }];
}

function* joined(
  state: TopologyState,
  { member: given, instead, ...options }: Join,
  namesWeight: boolean,
  stateOf: StateOf,
): Steps<TopologyState> {
  const { members } = state;
  // A replacement must be in the data centre of the member whose copies it gets.
  const gone = members.find(({ name }) => name === instead);
  const { dataCentre, rack, weight } = gone ?? {};
  const neighbours = neighboursOf(members, given).filter(({ name }) => name !== instead);
  const [neighbour] = neighbours;
  const centre = given.dataCentre ?? neighbour?.dataCentre ?? dataCentre ?? usualCentre(state);
  const named = given.rack === undefined ? undefined : presentRack(state, given.rack, centre);
  const member = memberOf({
    ...given,
    name: given.name ?? instead ?? nextName(members),
    weight: given.weight ?? weight,
    rack: named ?? rackBeside(state, neighbours) ?? rack,
    dataCentre: centre,
  });
  const known = members.find(({ id }) => id === member.id);
  if (known !== undefined) return withAddress(state, known, member.address, stateOf);
  if (dataCentre !== undefined && member.dataCentre !== dataCentre) {
    const why = `${instead} was in the data centre ${dataCentre}, and its replicas belong there`;
    throw new RequestError('NOT_SUPPORTED', `${why}: do not name another data centre`);
  }
  checkCanJoin(state, member, instead, stateOf);
  // A server that returns, or replaces another one, moves no replicas to a new location.
  const isNew = instead === undefined && options.formerly === undefined;
  const { elastic = emptyElastic, ...ready } = isNew ? readyFor(member, state) : state;
  const inherits = instead !== undefined && (namesWeight || inheritsShare({ ...ready, elastic }, instead, neighbours));
  const weighs = inherits ? 'inherited' : namesWeight ? 'own' : 'divided';
  const next = withNewMember({ ...ready, elastic }, member, neighbours, weighs);
  const heir = { ...(inherits && { heir: member.id }), by: 'replacement' } as const;
  const after =
    instead === undefined
      ? { ...next, epoch: state.epoch + 1 }
      : yield* withoutDead(next, [deadNamed(state, instead, stateOf)], options, stateOf, heir);
  const problem = newcomerProblem(after, member);
  if (problem !== undefined) throw problem;
  return inherits && gone !== undefined ? withHeir(after, member, gone) : after;
}

/** Each member needs a partition of its own. */
function checkShareLeft(state: TopologyState, joined: TopologyState): void {
  const [sharing, needed] = [countSharing(state), countSharing(joined)];
  if (needed === sharing || needed <= Math.max(state.partitions, mostPartitions(state))) return;
  const found = `${sharing} nodes share the ${state.partitions} partitions of this cluster, so another one would hold nothing`;
  throw new RequestError('TOO_MANY_MEMBERS', `${found}: wait until the new nodes have their shares`);
}

/** A member that joined, but could not listen on its address, asks again with another address. */
function withAddress(state: TopologyState, known: TopologyMember, address: string, stateOf: StateOf): TopologyState {
  if (known.address === address || stateOf(known.id) !== 'unheard') return state;
  const there = state.members.find((member) => member.address === address);
  if (there !== undefined) throw addressTaken(there);
  const members = state.members.map((each) => (each === known ? { ...each, address } : each));
  return { ...state, epoch: state.epoch + 1, members };
}

/**
 * Checks that enough members remain for all copies, overall and in each data centre that has its own number of copies.
 */
function checkEnoughRemain(
  state: TopologyState,
  leaver: TopologyMember,
  kept: TopologyState['members'],
  remedy: string,
): void {
  const { keyspaces } = state;
  const left = kept.filter((member) => member !== leaver);
  const { name, dataCentre = '' } = leaver;
  const there = left.filter((member) => member.dataCentre === dataCentre).length;
  const short = keyspaces.find((keyspace) => (centresOf(state, keyspace)?.[dataCentre] ?? 0) > there);
  const crowded = keyspaces.filter((keyspace) => serversFor(state, keyspace, left).length < keyspace.replicas);
  const most = Math.max(1, ...crowded.map(({ replicas }) => replicas));
  const usable = Math.min(left.length, ...crowded.map((keyspace) => serversFor(state, keyspace, left).length));
  if (short === undefined && usable >= most) return;
  const found =
    short === undefined
      ? `${usable} nodes for its data, and a keyspace has ${most} replicas`
      : `${there} nodes in ${dataCentre}, and keyspace ${short.name} has more replicas there`;
  throw new RequestError('TOO_FEW_MEMBERS', `without ${name} there are ${found}: add a server first, or ${remedy}`);
}

function leaving(state: TopologyState, leaver: TopologyMember, isAutomatic: boolean, stateOf: StateOf): TopologyState {
  const { members, epoch, elastic = emptyElastic } = state;
  const index = members.indexOf(leaver);
  const gone = `If it is gone for good, run kv remove ${leaver.name}, or kv invite --replace ${leaver.name} for a new server`;
  checkUp(state, [leaver], stateOf, `it cannot give its data to the others before it is back. ${gone}`);
  if (elastic.leaving.includes(index)) {
    const final = isAutomatic ? state : withLeaveMarked(state, leaver, false);
    return final === state ? state : { ...final, epoch: epoch + 1 };
  }
  if (isAutomatic) checkFewerWanted(state);
  checkEnoughRemain(state, leaver, stayingOwners(state), 'lower the number of replicas');
  const others = members.filter((member) => member !== leaver);
  checkUp(state, others, stateOf, 'no node can leave before it is back, because too few replicas would remain');
  const next = { ...state, epoch: epoch + 1, elastic: { ...elastic, leaving: [...elastic.leaving, index] } };
  return withLeaveMarked(next, leaver, isAutomatic);
}

/** Returns the same state if the member already has this weight and the matching share of the ring. */
function* weighed(
  state: TopologyState,
  member: TopologyMember,
  weight: number,
  stateOf: StateOf,
): Steps<TopologyState> {
  const { members, owners, partitions } = state;
  const ringMembers = new Set(owners);
  const others = members.reduce(
    (sum, each, at) => (each !== member && ringMembers.has(at) ? sum + each.weight : sum),
    0,
  );
  const owned = owners.filter((owner) => members[owner] === member).length;
  const due = (partitions * weight) / (others + weight);
  if (member.weight === weight && (owned === 0 || Math.abs(owned - due) < 1)) return state;
  checkUp(state, members, stateOf, 'no weight can change before it is back');
  const withWeight = (its: number): TopologyMember[] =>
    members.map((each) => (each === member ? { ...each, weight: its } : each));
  // Cancelling moves restores a member's share, but not its weight. So derive from the share the weight for which the
  // current ring was computed.
  const before = withWeight(others === 0 ? weight : (owned * others) / (partitions - owned));
  const after = withWeight(weight);
  // New members get no partitions here. The leader gives them their share later, and adds replicas (see `growRing`).
  const ring = yield* ownersInSteps({ ...state, members: after }, () => false, before);
  return withRing(state, { owners: ring, members: after });
}

/** The facts from which the leader decides whether a member without ranges may be removed. */
export interface Departures extends Readonly<Record<'isDrained' | 'isMissing', (member: string) => boolean>> {
  /** Absent if the members cannot keep journals. `nowMs` is in milliseconds since 1970. */
  readonly journals?: { readonly keeperOf: (member: string) => string | undefined; readonly nowMs: number } | undefined;
}

/**
 * Removes members that own nothing and are either leaving or never started. Returns the same state if there are none.
 * No member is removed during a rebalance, because it may still be the source of a copy.
 */
export function withoutIdle(state: TopologyState, { isDrained, isMissing, journals }: Departures): TopologyState {
  const { members, owners, elastic, voters } = state;
  if (elastic === undefined || elastic.moving.length > 0) return state;
  const ringMembers = new Set(owners);
  const isGone = (index: number): boolean => {
    const { id = '', weight = 0 } = members[index] ?? {};
    const isOver = elastic.leaving.includes(index) ? isDrained(id) : weight > 0 && isMissing(id);
    return isOver && !ringMembers.has(index) && !voters.includes(id);
  };
  const gone = members.filter((_, index) => isGone(index));
  if (gone.length === 0) return state;
  const heirs = new Map<string, string>();
  for (const { id } of gone) {
    const keeper = journals?.keeperOf(id);
    if (keeper !== undefined) heirs.set(id, keeper);
  }
  let kept = journals === undefined ? state : withKeepers(state, heirs, journals.nowMs);
  for (const member of gone) {
    // A server that rejoined and then fell silent may not have handed its writes back, so it may join once more.
    const untilMs = isLeaving(member.id, state) ? undefined : awaitedUntilMs(state, member.id);
    if (untilMs !== undefined) kept = withRemoved(kept, [member], untilMs);
  }
  return withoutMembers({ ...kept, epoch: state.epoch + 1 }, isGone);
}
