/** One key in a keyspace with siblings, in a cluster of four members. */
import { setImmediate } from 'node:timers/promises';
import type { GetResult, PutRequest, PutResult } from '../base/requests.ts';
import { TestCluster } from './test-cluster.ts';
import type { TestMember } from './test-member.ts';

export const keyspace = 'carts';

export interface SiblingKey {
  readonly cluster: TestCluster;
  /** The owners of the key, in the order of the preference list. */
  readonly a: TestMember;
  readonly b: TestMember;
  readonly c: TestMember;
  /** The member that does not own the key. */
  readonly stranger: TestMember;
  readonly put: (at: TestMember, text: string, more?: Partial<PutRequest>) => Promise<PutResult>;
  readonly get: (at: TestMember, r?: number) => Promise<GetResult>;
}

export async function startSiblingKey(repairIntervalMs = 3_600_000): Promise<SiblingKey> {
  const cluster = await TestCluster.start({
    turn: () => setImmediate(),
    members: 4,
    keyspaces: [{ name: keyspace, replicas: 3, conflict: 'siblings' }],
    options: { repairIntervalMs, repairTreeLevels: 2 },
  });
  await cluster.elapse(100);
  const topology = cluster.members[0]?.node?.topology;
  const carts = topology?.keyspace(keyspace);
  if (topology === undefined || carts === undefined) throw new Error('the cluster has not started');
  const owners = topology.owners(carts, topology.partitionOf(new TextEncoder().encode('key')));
  const named = owners.map((id) => cluster.members.find((member) => member.id === id));
  const [a, b, c] = named as [TestMember, TestMember, TestMember];
  const stranger = cluster.members.find(({ id }) => !owners.includes(id)) as TestMember;
  return {
    ...{ cluster, a, b, c, stranger },
    put: (at, text, more) => cluster.put(at, 'key', text, { keyspace, ...more }),
    get: (at, r) => cluster.get(at, 'key', { keyspace, r }),
  };
}

/** @throws if the read has failed */
export function valuesOf(result: GetResult): string[] {
  const textOf = ({ value }: { readonly value: Uint8Array }): string => new TextDecoder().decode(value);
  if (result.outcome === 'siblings') return result.siblings.map(textOf);
  if (result.outcome === 'found') return [textOf(result)];
  if (result.outcome === 'absent') return [];
  throw new Error(`a read ended as ${result.outcome}`);
}

export function contextOf(result: GetResult): Uint8Array {
  const context = 'context' in result ? result.context : undefined;
  if (context === undefined) throw new Error(`a ${result.outcome} read without a context`);
  return context;
}
