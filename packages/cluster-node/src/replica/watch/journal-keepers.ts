/** Reads out of a topology which members may still log entries for a watcher. */
import { hashTag } from '@kv/hash-ring';
import { type TopologyKeyspace, type TopologyState, vacant } from '@kv/wire';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';

/** Every feed asks for each epoch, and the answer takes a pass over all partitions. */
const emptied = new WeakMap<TopologyState, ReadonlySet<string | undefined>>();

/** True if the member leaves and has handed over all its copies. Its journals then have all their entries. */
export function isAboutToLeave(member: string, state: TopologyState): boolean {
  const known = emptied.get(state) ?? leaversWithoutCopies(state);
  emptied.set(state, known);
  return known.has(member);
}

function leaversWithoutCopies({ elastic, members, owners }: TopologyState): Set<string | undefined> {
  const { leaving = [], moving = [] } = elastic ?? {};
  if (leaving.length === 0) return new Set();
  const holding = new Set([...owners, ...moving.flatMap(({ owners: its, step }) => [...its, step?.from, step?.to])]);
  return new Set(leaving.filter((index) => !holding.has(index)).map((index) => members[index]?.id));
}

/** Returns the members that have or receive a copy of the keys with this prefix. Undefined if the prefix has no whole hash tag. */
export function holdersOfTag(
  topology: PlacedTopology,
  keyspace: TopologyKeyspace,
  prefix: Uint8Array,
): ReadonlySet<string> | undefined {
  if (hashTag(prefix).length === prefix.length) return undefined;
  const partition = topology.partitionOf(prefix);
  const { from = '', to = '' } = topology.moveOf({ partition, keyspaceId: keyspace.id })?.step ?? {};
  return new Set([...topology.owners(keyspace, partition), from, to].filter((id) => topology.member(id) !== undefined));
}

/** True if each range of the keyspace has as many owners as the keyspace has replicas. */
export function hasAllCopies({ elastic }: TopologyState, { id, replicas }: TopologyKeyspace): boolean {
  return !(elastic?.moving ?? []).some(({ keyspaceId, owners, step }) => {
    const changesNumber = owners.length !== replicas || (step !== undefined && step.kind !== 'relieve');
    return keyspaceId === id && (changesNumber || owners.includes(vacant));
  });
}
