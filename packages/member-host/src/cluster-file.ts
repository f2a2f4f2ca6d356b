/**
 * `cluster.json` records the cluster of a data folder between starts. It holds no addresses, which may change, and no secrets. A member's
 * `created` separates its first start, which writes its identity, from later ones, where a missing identity means a wiped disk.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { clusterFileName, writeFileAtomically } from './data-folder.ts';
import { withVotersInTurn } from './first-voters.ts';
import { FolderError } from './folder-error.ts';

const formatVersion = 1;

export interface RememberedMember {
  readonly id: string;
  readonly name: string;
  /** True once the member has its identity on disk. */
  readonly created: boolean;
  readonly dataCentre?: string;
}

export interface RememberedCluster {
  readonly clusterId: string;
  /** Sorted by number. The numbers of members that left are missing. */
  readonly members: readonly RememberedMember[];
}

export interface LocalMember {
  readonly id: string;
  readonly name: string;
  /** `host:port`. */
  readonly address: string;
  /** Its share of the ring, relative to the others. */
  readonly weight: number;
  readonly dataCentre?: string;
}

export interface LocalTopology {
  readonly clusterId: string;
  readonly partitions: number;
  readonly members: readonly LocalMember[];
  readonly keyspaces: readonly { readonly id: number; readonly name: string; readonly replicas: number }[];
}

/** Returns 2 for `node-2`, and NaN for a name of another form. */
export function numberOf(name: string): number {
  return Number(/^node-([1-9]\d*)$/.exec(name)?.[1]);
}

/**
 * Returns a cluster that has never run, with new ids.
 * @param dataCentres the data centre of each member
 */
export function inventCluster(nodes: number, dataCentres: readonly string[] = []): RememberedCluster {
  const members = Array.from({ length: nodes }, (_, index) => ({
    id: randomUUID(),
    name: `node-${index + 1}`,
    created: false,
    ...inDataCentre(dataCentres[index]),
  }));
  return { clusterId: randomUUID(), members: withVotersInTurn(members) };
}

/** Returns the founding topology: equal members, and a keyspace `default` with three replicas, or one on each member. */
export function topologyOf(cluster: RememberedCluster, addressAt: (index: number) => string): LocalTopology {
  const members = cluster.members.map(({ id, name, dataCentre }, index) => ({
    id,
    name,
    address: addressAt(index),
    weight: 1,
    ...inDataCentre(dataCentre),
  }));
  const replicas = Math.min(3, members.length);
  return { clusterId: cluster.clusterId, partitions: 256, members, keyspaces: [{ id: 1, name: 'default', replicas }] };
}

/** Returns undefined if the folder has never held a cluster. @throws FolderError DATA_DAMAGED */
export function readCluster(folder: string): RememberedCluster | undefined {
  let text: string;
  try {
    text = readFileSync(join(folder, clusterFileName), 'utf8');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    refuseOrphanNodes(folder);
    return undefined;
  }
  return parseCluster(folder, text);
}

export function writeCluster(folder: string, cluster: RememberedCluster): void {
  const text = JSON.stringify({ version: formatVersion, ...cluster }, undefined, 2);
  writeFileAtomically(join(folder, clusterFileName), `${text}\n`);
}

/**
 * Records that a member has its identity on disk. It reads the file again, because another process may have changed it.
 * @throws FolderError DATA_DAMAGED
 */
export function markCreated(folder: string, id: string): void {
  const cluster = readCluster(folder);
  if (cluster === undefined) throw damaged(folder, 'it disappeared while the cluster ran');
  const members = cluster.members.map((member) => (member.id === id ? { ...member, created: true } : member));
  writeCluster(folder, { ...cluster, members });
}

function parseCluster(folder: string, text: string): RememberedCluster {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch (error) {
    throw damaged(folder, 'it is not JSON', error);
  }
  const { version, clusterId, members } = (parsed ?? {}) as Record<string, unknown>;
  if (version !== formatVersion) {
    throw damaged(folder, `its version is ${JSON.stringify(version)} and this program knows version ${formatVersion}`);
  }
  if (typeof clusterId !== 'string' || !Array.isArray(members) || members.length === 0) {
    throw damaged(folder, 'it names no cluster or no nodes');
  }
  return { clusterId, members: members.map((member: unknown, index) => parseMember(folder, member, index)) };
}

function parseMember(folder: string, value: unknown, index: number): RememberedMember {
  const { id, name, created, dataCentre } = (value ?? {}) as Record<string, unknown>;
  if (typeof id !== 'string' || typeof name !== 'string' || typeof created !== 'boolean' || !(numberOf(name) > index)) {
    throw damaged(folder, `its node ${index + 1} is not a valid entry`);
  }
  return { id, name, created, ...inDataCentre(dataCentre) };
}

function inDataCentre(dataCentre: unknown): { readonly dataCentre?: string } {
  return typeof dataCentre === 'string' ? { dataCentre } : {};
}

/** Without `cluster.json`, existing node folders would get new identities and lose their data. */
function refuseOrphanNodes(folder: string): void {
  if (!existsSync(folder)) return;
  const orphan = readdirSync(folder).find((name) => /^node-\d+$/.test(name));
  if (orphan !== undefined) throw damaged(folder, `it is missing, though ${orphan} has data`);
}

function damaged(folder: string, reason: string, cause?: unknown): FolderError {
  const advice = 'Restore it, or start afresh in another directory';
  const message = `${join(folder, clusterFileName)} cannot be used: ${reason}. ${advice}`;
  return new FolderError('DATA_DAMAGED', message, { cause });
}
