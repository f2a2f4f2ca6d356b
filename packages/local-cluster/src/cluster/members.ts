/**
 * Records members that join or leave while the cluster runs: permanently in `cluster.json`, and with the addresses of
 * the latest start in `topology.json`.
 */
import { existsSync, renameSync, rmSync } from 'node:fs';
import { type LocalMember, numberOf } from '@kv/member-host/internal';
import type { DataFolder } from './data-folder.ts';
import { readTopology, writeTopology } from './topology-file.ts';

/** Records a member that has joined and has an identity on disk. */
export function addMember(folder: DataFolder, member: LocalMember): void {
  const { id, name, dataCentre } = member;
  const topology = readTopology(folder);
  writeTopology(folder, { ...topology, members: inOrder([...without(topology.members, name), member]) });
  const cluster = folder.readCluster();
  if (cluster === undefined) return;
  const members = inOrder([
    ...without(cluster.members, name),
    { id, name, created: true, ...(dataCentre !== undefined && { dataCentre }) },
  ]);
  folder.writeCluster({ ...cluster, members });
}

/**
 * Removes a member that has left, and its folder: the others have all its data, and it can never return under its id.
 */
export function forgetMember(folder: DataFolder, name: string): void {
  if (unlist(folder, name)) rmSync(folder.nodeFolder(name), { recursive: true, force: true });
}

/** Removes a member that was declared lost. Its folder may have data that the others lack, so it only gets another name. */
export function setAsideMember(folder: DataFolder, { id, name }: Pick<LocalMember, 'id' | 'name'>): void {
  const path = folder.nodeFolder(name);
  if (unlist(folder, name) && existsSync(path)) renameSync(path, `${path}.removed-${id.slice(0, 8)}`);
}

/** Returns false if the folder holds no cluster. */
function unlist(folder: DataFolder, name: string): boolean {
  const cluster = folder.readCluster();
  if (cluster === undefined) return false;
  folder.writeCluster({ ...cluster, members: without(cluster.members, name) });
  const topology = readTopology(folder);
  writeTopology(folder, { ...topology, members: without(topology.members, name) });
  return true;
}

/** Sorts members by number. */
function inOrder<Named extends { readonly name: string }>(members: readonly Named[]): Named[] {
  return [...members].sort((a, b) => numberOf(a.name) - numberOf(b.name));
}

function without<Named extends { readonly name: string }>(members: readonly Named[], left: string): Named[] {
  return members.filter(({ name }) => name !== left);
}
