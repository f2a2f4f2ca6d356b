/**
 * Members that come and go while the cluster runs, as the data folder names them: in `cluster.json` for good, and in `topology.json`
 * with the addresses of the latest start.
 */
import { rmSync } from 'node:fs';
import { numberOf, readCluster, writeCluster } from './cluster-file.ts';
import type { DataFolder } from './data-folder.ts';
import { readTopology, type TopologyMember, writeTopology } from './topology-file.ts';

/** Notes a member that joined, and has an identity on disk. */
export function addMember(folder: DataFolder, member: TopologyMember): void {
  const { id, name } = member;
  const topology = readTopology(folder);
  writeTopology(folder, { ...topology, members: inOrder([...without(topology.members, name), member]) });
  const cluster = readCluster(folder);
  if (cluster === undefined) return;
  const members = inOrder([...without(cluster.members, name), { id, name, created: true }]);
  writeCluster(folder, { ...cluster, members });
}

/** Removes a member that left, with its own folder: the others have all that it had, and it can never come back under its id. */
export function forgetMember(folder: DataFolder, name: string): void {
  const cluster = readCluster(folder);
  if (cluster === undefined) return;
  writeCluster(folder, { ...cluster, members: without(cluster.members, name) });
  const topology = readTopology(folder);
  writeTopology(folder, { ...topology, members: without(topology.members, name) });
  rmSync(folder.nodeFolder(name), { recursive: true, force: true });
}

/** By their numbers. */
export function inOrder<Named extends { readonly name: string }>(members: readonly Named[]): Named[] {
  return [...members].sort((a, b) => numberOf(a.name) - numberOf(b.name));
}

function without<Named extends { readonly name: string }>(members: readonly Named[], left: string): Named[] {
  return members.filter(({ name }) => name !== left);
}
