/**
 * Several members on one machine. The ring and the voters know only racks, so the members of a machine must be in one rack, and there must
 * be enough racks. A cluster that is laid out in this way, as by `kv init --per-machine`, refuses changes that would end it.
 */
import type { TopologyMember, TopologyState } from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import { copiesOf } from './data-centres.ts';
import { type DomainOf, largestShare, rackOf } from './failure-domains.ts';
import { stayingOwners } from './places.ts';

/** With fewer racks, one of them has a majority of the voters. */
const minRacks = 3;

/** Members whose addresses have the same host are on one machine. */
const machineOf = ({ address }: Pick<TopologyMember, 'address'>): string =>
  address.slice(0, address.lastIndexOf(':')).toLowerCase();

/**
 * Returns the machine of each member, by id. Returns undefined if machines need not be told apart: each member has its
 * own, or all share one on purpose, as after `kv start`.
 */
export function sharedMachines(
  { members }: TopologyState,
  addressOf: (member: string) => string,
): ((member: string) => string) | undefined {
  const machines = new Map(members.map(({ id }) => [id, machineOf({ address: addressOf(id) })]));
  const { size } = new Set(machines.values());
  return size === 1 || size === members.length ? undefined : (member) => machines.get(member) ?? member;
}

/** Returns why a machine with several members could get two copies of a key or most voters. Undefined if none can. */
function machineProblem(state: TopologyState): RequestError | undefined {
  const first = new Map<string, TopologyMember>();
  for (const member of state.members) {
    const other = first.get(machineOf(member));
    if (other === undefined) first.set(machineOf(member), member);
    else if (rackOf(other) !== rackOf(member)) {
      const found = `${member.name} and ${other.name} would be on one machine, but not in one rack`;
      return new RequestError('NOT_SUPPORTED', `${found}: that machine could get two replicas of a key`);
    }
  }
  if (first.size === state.members.length) return undefined;
  const staying = stayingOwners(state);
  const racksIn = (centre?: string): number =>
    new Set(staying.filter(({ dataCentre }) => centre === undefined || dataCentre === centre).map(rackOf)).size;
  const tooFew = (needs: string, centre?: string): RequestError => {
    const found = `there would be ${racksIn(centre)} machines or racks${centre === undefined ? '' : ` in ${centre}`}`;
    return new RequestError('TOO_FEW_MEMBERS', `${found}, and ${needs}: add a machine first`);
  };
  for (const keyspace of state.keyspaces) {
    const copies = copiesOf(state, keyspace);
    for (const [centre, count] of typeof copies === 'number'
      ? [[undefined, copies] as const]
      : Object.entries(copies)) {
      if (count > racksIn(centre))
        return tooFew(`each of the ${count} replicas of keyspace ${keyspace.name} needs its own`, centre);
    }
  }
  return racksIn() < minRacks ? tooFew('one of them would have most voters') : undefined;
}

/** Other clusters may change as they like: that of `kv start` is on one machine on purpose. */
function guardsMachines(state: TopologyState): boolean {
  return new Set(state.members.map(machineOf)).size < state.members.length && machineProblem(state) === undefined;
}

/** Returns how to tell machines apart. In a cluster that does not guard them, each member counts as a machine of its own. */
export function machinesOf(state: TopologyState): DomainOf {
  return guardsMachines(state) ? machineOf : ({ id }) => id;
}

/** Returns the reason to refuse a change, with the code NOT_SUPPORTED or TOO_FEW_MEMBERS. */
export function newMachineProblem(before: TopologyState, after: TopologyState): RequestError | undefined {
  return guardsMachines(before) ? machineProblem(after) : undefined;
}

/**
 * The corrected clock is the median of the members' clocks, so one machine with half of the members could keep a wrong time.
 * @throws RequestError TOO_MANY_MEMBERS
 */
export function checkClocks(before: TopologyState, after: TopologyState, newcomer: TopologyMember): void {
  const there = after.members.filter((member) => machineOf(member) === machineOf(newcomer));
  const grows = largestShare(after.members, machineOf) > largestShare(before.members, machineOf);
  if (!grows || 2 * there.length < after.members.length || !guardsMachines(before)) return;
  const found = `${machineOf(newcomer)} would have ${there.length} of ${after.members.length} nodes`;
  throw new RequestError(
    'TOO_MANY_MEMBERS',
    `${found}, and its clock could outvote the others: add to another machine first`,
  );
}

/** Returns a member whose rack a server at this address must share, if the cluster guards its machines. */
export function neighbourOf(state: TopologyState, address: string): TopologyMember | undefined {
  const machine = machineOf({ address });
  return guardsMachines(state) ? state.members.find((member) => machineOf(member) === machine) : undefined;
}
