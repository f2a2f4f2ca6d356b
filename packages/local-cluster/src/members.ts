/**
 * Records members that join or leave while the cluster runs: permanently in `cluster.json`, and with the addresses of
 * the latest start in `topology.json`.
 */
import { rmSync } from 'node:fs';
import { type LocalMember, numberOf } from '@kv/member-host';
import type { DataFolder } from './data-folder.ts';
import { readTopology, writeTopology } from './topology-file.ts';

/** Records a member that has joined and has an identity on disk. */
export function addMember(folder: DataFolder, member: LocalMember): void {
  const { id, name } = member;
  const topology = readTopology(folder);
  writeTopology(folder, { ...topology, members: inOrder([...without(topology.members, name), member]) });
  const cluster = folder.readCluster();
  if (cluster === undefined) return;
  const members = inOrder([...without(cluster.members, name), { id, name, created: true }]);
  folder.writeCluster({ ...cluster, members });
}

/**
 * Removes a member that has left, and its folder: the others have all its data, and it can never return under its id.
 */
export function forgetMember(folder: DataFolder, name: string): void {
  const cluster = folder.readCluster();
  if (cluster === undefined) return;
  folder.writeCluster({ ...cluster, members: without(cluster.members, name) });
  const topology = readTopology(folder);
  writeTopology(folder, { ...topology, members: without(topology.members, name) });
  rmSync(folder.nodeFolder(name), { recursive: true, force: true });
}

/** Sorts members by number. */
export function inOrder<Named extends { readonly name: string }>(members: readonly Named[]): Named[] {
  return [...members].sort((a, b) => numberOf(a.name) - numberOf(b.name));
}

function without<Named extends { readonly name: string }>(members: readonly Named[], left: string): Named[] {
  return members.filter(({ name }) => name !== left);
}
