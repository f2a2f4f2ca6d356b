/** The first epoch of a cluster, made of the configuration alone: every member computes the same one. */
import { allocate } from '@kv/hash-ring';
import type { TopologyMember, TopologyState } from '@kv/wire';
import { maxCopiesOf, withCentres } from './data-centres.ts';
import { keyspaceOf } from './keyspace-settings.ts';
import { emptyElastic, ownerTable } from './next-ring.ts';
import type { MemberConfig, TopologyConfig } from './topology-config.ts';
import { maxVoters } from './voters.ts';

/** To allocate takes a while, and members that run in one process, as in the simulator, are made of one configuration. */
const cache = new WeakMap<TopologyConfig, TopologyState>();

/** @param config without faults */
export function firstTopology(config: TopologyConfig): TopologyState {
  const known = cache.get(config);
  if (known !== undefined) return known;
  const { clusterId, partitions, keyspaces, access } = config;
  const members = config.members.map(memberOf);
  const elastic = keyspaces.reduce((all, { id, replicas }) => withCentres(all, id, replicas), emptyElastic);
  const copies = maxCopiesOf(keyspaces.map(({ replicas }) => replicas));
  const topology: TopologyState = {
    epoch: 1,
    clusterId,
    partitions,
    members,
    owners: ownerTable(allocate({ servers: members, partitions, copies }), members),
    keyspaces: keyspaces.map((keyspace) => keyspaceOf(keyspace, keyspace.id, 1)),
    nextKeyspaceId: Math.max(...keyspaces.map(({ id }) => id)) + 1,
    voters: votersAmong(members),
    changes: [],
    ...(access !== undefined && { access }),
    ...(elastic.spread.length > 0 && { elastic }),
  };
  cache.set(config, topology);
  return topology;
}

/**
 * An odd number, so that each of them makes a difference: as many of the first members as may be, by id. Members of all releases
 * compute this from the same file, so it cannot change: two members are both voters, and racks count only from the next epoch on.
 */
function votersAmong(members: readonly TopologyMember[]): string[] {
  const max = Math.min(maxVoters, members.length);
  const ids = members.map(({ id }) => id).sort();
  return ids.slice(0, max % 2 === 0 && max > 2 ? max - 1 : max);
}

/**
 * Makes a member with its fields in the same order as members that are read from the disk or from messages. `ownersInSteps` needs this
 * order to recognise a ring that it has computed before.
 */
export function memberOf({ id, name, address, weight = 1, rack, dataCentre }: MemberConfig): TopologyMember {
  const location = { ...(rack !== undefined && { rack }), ...(dataCentre !== undefined && { dataCentre }) };
  return { id, name, address, weight, ...location };
}
