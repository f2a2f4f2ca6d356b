/**
 * The next topology when a server joins, is to leave, is gone for good, or gets another part of the data. A server that joins is a member
 * at once, and owns something when it has been heard of, or takes the part of one that is gone. A server that leaves is a member until it
 * owns nothing, and keeps nothing for others.
 */
import type { TopologyMember, TopologyState } from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import type { StateOf } from '../../base/member-state.ts';
import { atOnce, type Steps } from '../../base/time-slices.ts';
import { centresOf } from '../../cluster/topology/data-centres.ts';
import { memberOf } from '../../cluster/topology/first-topology.ts';
import { checkRanges, checkUp } from '../../cluster/topology/move-checks.ts';
import { emptyElastic, ownersInSteps, withRing } from '../../cluster/topology/next-ring.ts';
import { copiesWanted, stayingOwners } from '../../cluster/topology/places.ts';
import { type MemberConfig, nextName } from '../../cluster/topology/topology-config.ts';
import { deadNamed, memberNamed, recovered, type Terms, withoutDead, withoutMembers } from './removal.ts';

export type MemberChange =
  | (Terms & {
      readonly kind: 'join';
      /**
       * If the name, the weight, the rack or the data centre is missing, the server gets that of the member that it replaces. Otherwise it
       * gets the next free name and the weight 1.
       */
      readonly member: Omit<MemberConfig, 'name'> & { readonly name?: string | undefined };
      /** Name of a member that is down for good, whose part the new one gets. */
      readonly instead?: string | undefined;
    })
  | { readonly kind: 'leave'; readonly name: string }
  /** Gives a member another part of the data. `weight` is its capacity relative to the other members. */
  | { readonly kind: 'weigh'; readonly name: string; readonly weight: number }
  /** Removes a member that is down for good. */
  | (Terms & { readonly kind: 'remove'; readonly name: string })
  /** Removes all lost members when most voters are lost for good. `lost` has the names of these members. */
  | (Terms & { readonly kind: 'recover'; readonly lost: readonly string[] });

const maxMembers = 1024;

/**
 * @returns the same state if a member joined, is leaving or has that weight already
 * @throws RequestError MEMBER_LEFT, TOO_MANY_MEMBERS, NAME_TAKEN, ADDRESS_TAKEN, UNKNOWN_MEMBER, TOO_FEW_MEMBERS, MEMBER_DOWN,
 *   MEMBER_ALIVE, DATA_LOSS, NOT_SUPPORTED where there are more ranges than can move
 */
export function changeMembers(...asked: Parameters<typeof changeMembersInSteps>): TopologyState {
  return atOnce(changeMembersInSteps(...asked));
}

/** As {@link changeMembers}. If that is called next, it need not compute the ring again. */
export function* changeMembersInSteps(
  state: TopologyState,
  change: MemberChange,
  stateOf: StateOf,
): Steps<TopologyState> {
  const changed = yield* changedBy(state, change, stateOf);
  if (changed !== state) checkRanges(state);
  return changed;
}

function* changedBy(state: TopologyState, change: MemberChange, stateOf: StateOf): Steps<TopologyState> {
  switch (change.kind) {
    case 'join':
      return yield* joined(state, change, stateOf);
    case 'leave':
      return leaving(state, memberNamed(state, change.name), stateOf);
    case 'weigh':
      return yield* weighed(state, memberNamed(state, change.name), change.weight, stateOf);
    case 'remove': {
      const goer = memberNamed(state, change.name);
      // Copies that are being given up need no member. As long as this one is down, they cannot be given up.
      const keyspaces = state.keyspaces.map((each) => ({ ...each, replicas: copiesWanted(state, each) }));
      const staying = stayingOwners(state, () => true);
      checkLeft({ ...state, keyspaces }, goer, staying, 'have one take its place');
      return yield* withoutDead(state, [deadNamed(state, change.name, stateOf)], change, stateOf);
    }
    case 'recover':
      return yield* recovered(state, change, stateOf);
  }
}

function* joined(
  state: TopologyState,
  { member: asked, instead, ...terms }: MemberChange & { kind: 'join' },
  stateOf: StateOf,
): Steps<TopologyState> {
  const { members, elastic = emptyElastic } = state;
  // Its copies belong to the data centre of the member whose place it takes.
  const { dataCentre, rack, weight } = members.find(({ name }) => name === instead) ?? {};
  const member = memberOf({
    ...asked,
    name: asked.name ?? instead ?? nextName(members),
    weight: asked.weight ?? weight,
    rack: asked.rack ?? rack,
    dataCentre: asked.dataCentre ?? dataCentre,
  });
  const known = members.find(({ id }) => id === member.id);
  if (known !== undefined) return withAddress(state, known, member.address, stateOf);
  if (dataCentre !== undefined && member.dataCentre !== dataCentre) {
    const why = `${instead} was in the data centre ${dataCentre}, and its copies belong there`;
    throw new RequestError('NOT_SUPPORTED', `${why}: do not name another one`);
  }
  checkPlace(state, member, instead);
  const next = { ...state, elastic, members: [...members, member] };
  if (instead === undefined) return { ...next, epoch: state.epoch + 1 };
  return yield* withoutDead(next, [deadNamed(state, instead, stateOf)], terms, stateOf, member.id);
}

function checkPlace({ members, elastic }: TopologyState, member: TopologyMember, instead: string | undefined): void {
  // The others remember its lives, and would refuse one that begins anew.
  if (elastic?.former.includes(member.id) === true) {
    const found = `member ${member.id} has left the cluster, and cannot join again: the server needs an empty folder`;
    throw new RequestError('MEMBER_LEFT', `${found}, and a new invitation if it had one`);
  }
  const others = members.filter(({ name }) => name !== instead);
  if (others.length >= maxMembers) {
    throw new RequestError('TOO_MANY_MEMBERS', `a cluster has at most ${maxMembers} members`);
  }
  const named = others.find(({ name }) => name === member.name);
  if (named !== undefined) throw new RequestError('NAME_TAKEN', `there is a member ${member.name} already`);
  checkAddress(others, member.address);
}

function checkAddress(members: readonly TopologyMember[], address: string): void {
  const there = members.find((member) => member.address === address);
  if (there !== undefined) throw new RequestError('ADDRESS_TAKEN', `${there.name} listens at ${address} already`);
}

/** A member that joined, but could not listen on its address, asks again with another address. */
function withAddress(state: TopologyState, known: TopologyMember, address: string, stateOf: StateOf): TopologyState {
  if (known.address === address || stateOf(known.id) !== 'unheard') return state;
  checkAddress(state.members, address);
  const members = state.members.map((each) => (each === known ? { ...each, address } : each));
  return { ...state, epoch: state.epoch + 1, members };
}

/** Without that member there must still be one for each copy, in each data centre that has copies of its own. */
function checkLeft(state: TopologyState, goer: TopologyMember, kept: TopologyState['members'], remedy: string): void {
  const { keyspaces } = state;
  const left = kept.filter((member) => member !== goer);
  const { name, dataCentre = '' } = goer;
  const there = left.filter((member) => member.dataCentre === dataCentre).length;
  const short = keyspaces.find((keyspace) => (centresOf(state, keyspace)?.[dataCentre] ?? 0) > there);
  const most = Math.max(1, ...keyspaces.map(({ replicas }) => replicas));
  if (short === undefined && left.length >= most) return;
  const found =
    short === undefined
      ? `${left.length} members for its data, and a keyspace has ${most} replicas`
      : `${there} members in ${dataCentre}, and keyspace ${short.name} has more replicas there`;
  throw new RequestError('TOO_FEW_MEMBERS', `without ${name} there are ${found}: add a server first, or ${remedy}`);
}

function leaving(state: TopologyState, goer: TopologyMember, stateOf: StateOf): TopologyState {
  const { members, epoch, elastic = emptyElastic } = state;
  const index = members.indexOf(goer);
  const gone = `If it is gone for good, run kv remove ${goer.name}, or kv invite --replace ${goer.name} for a new server`;
  checkUp(state, [goer], stateOf, `it cannot give its data to the others before it is back. ${gone}`);
  if (elastic.leaving.includes(index)) return state;
  checkLeft(state, goer, stayingOwners(state), 'lower the number of replicas');
  const others = members.filter((member) => member !== goer);
  checkUp(state, others, stateOf, 'nobody leaves before it is back, or copies would be too few');
  return { ...state, epoch: epoch + 1, elastic: { ...elastic, leaving: [...elastic.leaving, index] } };
}

/** The same state if the member has this weight already, and as much of the ring as that says. */
function* weighed(
  state: TopologyState,
  member: TopologyMember,
  weight: number,
  stateOf: StateOf,
): Steps<TopologyState> {
  const { members, owners, partitions } = state;
  const having = new Set(owners);
  const others = members.reduce((sum, each, at) => (each !== member && having.has(at) ? sum + each.weight : sum), 0);
  const owned = owners.filter((owner) => members[owner] === member).length;
  const due = (partitions * weight) / (others + weight);
  if (member.weight === weight && (owned === 0 || Math.abs(owned - due) < 1)) return state;
  checkUp(state, members, stateOf, 'nobody gets another part of the data before it is back');
  const withWeight = (its: number): TopologyMember[] =>
    members.map((each) => (each === member ? { ...each, weight: its } : each));
  // When moves are called off, its part is the one from before, but its weight stays. So the part tells by which weight the ring was made.
  const before = withWeight(others === 0 ? weight : (owned * others) / (partitions - owned));
  const after = withWeight(weight);
  // New members get nothing here: the member that drives the moves gives them their part, and more copies with it (see `growRing`).
  const ring = yield* ownersInSteps({ ...state, members: after }, () => false, before);
  return withRing(state, { owners: ring, members: after });
}

/**
 * The next epoch, in which those are no members any more who own nothing and were to leave, or never came; the same state if there are
 * none. While copies move nobody goes: others may still have to come from where they are.
 */
export function withoutIdle(
  state: TopologyState,
  { isDrained, isMissing }: Readonly<Record<'isDrained' | 'isMissing', (member: string) => boolean>>,
): TopologyState {
  const { members, owners, elastic, voters } = state;
  if (elastic === undefined || elastic.moving.length > 0) return state;
  const having = new Set(owners);
  const isGone = (index: number): boolean => {
    const { id = '', weight = 0 } = members[index] ?? {};
    const isOver = elastic.leaving.includes(index) ? isDrained(id) : weight > 0 && isMissing(id);
    return isOver && !having.has(index) && !voters.includes(id);
  };
  if (!members.some((_, index) => isGone(index))) return state;
  return withoutMembers({ ...state, epoch: state.epoch + 1 }, isGone);
}
