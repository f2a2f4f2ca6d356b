/** The default settings of keyspaces, and the checks of their settings. */
import type { Copies } from '@kv/hash-ring';
import { answersNeeded, isConsistencyLevel, QuorumError } from '@kv/quorum';
import type { KeyspaceSettings, TopologyKeyspace } from '@kv/wire';
import { kindOf } from '../../base/keyspace-kind.ts';
import { centreFaults, countCopies } from './data-centres.ts';
import type { MemberConfig } from './topology-config.ts';

/** What a keyspace is asked for by name: its id and epoch are the cluster's to give. */
export interface NamedKeyspace extends KeyspaceSettings {
  readonly name: string;
  /** N: distinct servers that hold each key, 1 to 7; or so many in each data centre: `{ berlin: 3, paris: 2 }`. */
  readonly replicas: Copies;
}

type Members = readonly Pick<MemberConfig, 'dataCentre'>[];

const keyspaceNameForm = /^[a-z0-9][a-z0-9._-]{0,63}$/;
export const maxReplicas = 7;
const maxTtlMs = 2 ** 48 - 1;

/** With every default filled in. The settings must have no faults. */
export function keyspaceOf(asked: NamedKeyspace, id: number, since: number): TopologyKeyspace {
  const { name, replicas, mode = 'eventual', conflict = 'last-write-wins' } = asked;
  const { sloppy = !ownersOnly({ mode, conflict }) } = asked;
  const { readLevel = 'quorum', writeLevel = 'quorum', ttlMs, compressed = true } = asked;
  const settings = { mode, conflict, sloppy, readLevel, writeLevel, compressed, ...(ttlMs !== undefined && { ttlMs }) };
  return { id, name, replicas: countCopies(replicas), ...settings, since };
}

/** A register is agreed on by the owners of its key, and only they give dots to siblings: nobody can stand in for them. */
export function ownersOnly(keyspace: Pick<KeyspaceSettings, 'mode' | 'conflict'>): boolean {
  return kindOf(keyspace) !== 'plain';
}

/** One sentence for everything that is wrong. */
export function keyspaceFaults(asked: NamedKeyspace & { readonly id?: number }, members: Members): string[] {
  const { id, name, replicas } = asked;
  const faults: string[] = [];
  if (id !== undefined && !(Number.isInteger(id) && id >= 1 && id < 2 ** 32)) {
    faults.push(`a keyspace's id must be 1 to 2^32-1, got ${id}`);
  }
  if (!keyspaceNameForm.test(name)) {
    faults.push(`a keyspace's name must match ${keyspaceNameForm.source}, got ${JSON.stringify(name)}`);
  }
  const wrong = replicaFaults(name, replicas, members);
  return [...faults, ...(wrong.length === 0 ? settingFaults(asked) : wrong)];
}

function replicaFaults(name: string, replicas: Copies, members: Members): string[] {
  if (typeof replicas !== 'number') return centreFaults(name, replicas, members, maxReplicas);
  const most = Math.min(maxReplicas, members.length);
  if (Number.isInteger(replicas) && replicas >= 1 && replicas <= most) return [];
  return [`keyspace ${name} must have 1 to ${most} replicas in a cluster of ${members.length}, got ${replicas}`];
}

function settingFaults({ name, replicas, mode, conflict, sloppy, ttlMs, ...levels }: NamedKeyspace): string[] {
  const faults: string[] = [];
  const strong = mode === 'strong';
  if (strong && conflict === 'siblings') faults.push(`keyspace ${name} is strong: it has no conflicts and no siblings`);
  if (sloppy === true && ownersOnly({ mode, conflict })) {
    faults.push(`keyspace ${name} ${strong ? 'is strong' : 'has siblings'}: only owners count, it cannot be sloppy`);
  }
  for (const level of [levels.readLevel, levels.writeLevel]) {
    if (level !== undefined) faults.push(...levelFaults(name, countCopies(replicas), strong, level));
  }
  if (ttlMs !== undefined && !(Number.isInteger(ttlMs) && ttlMs >= 1 && ttlMs <= maxTtlMs)) {
    faults.push(`keyspace ${name} must have a time to live of 1 to 2^48-1 ms, got ${ttlMs}`);
  }
  return faults;
}

function levelFaults(name: string, replicas: number, strong: boolean, level: string): string[] {
  if (!isConsistencyLevel(level)) return [`keyspace ${name} has no level ${JSON.stringify(level)}`];
  if (strong) return level === 'quorum' ? [] : [`keyspace ${name} is strong: a majority always answers, not ${level}`];
  try {
    answersNeeded({ name: 'r', level }, replicas);
    return [];
  } catch (error) {
    if (error instanceof QuorumError) return [`keyspace ${name}: ${error.message}`];
    throw error;
  }
}
