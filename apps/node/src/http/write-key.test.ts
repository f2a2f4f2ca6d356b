import type { ClusterNode } from '@kv/cluster-node';
import { expect, it } from 'vitest';
import { writeKey } from './write-key.ts';

/** Refuses every write, by the name of the method that was called. */
function refusing(mode: 'eventual' | 'strong'): ClusterNode {
  const refuse = (name: string) => (_request: unknown, _done: unknown, refused: (error: Error) => void) => {
    refused(new Error(name));
  };
  const topology = { keyspace: () => ({ mode }) };
  return { topology, delete: refuse('delete'), change: refuse('change') } as unknown as ClusterNode;
}

it.each([
  ['change', { type: 'absent' }, 'eventual'],
  ['delete', undefined, 'strong'],
] as const)('a %s stays one, though its keyspace is replaced while its body comes', async (kind, condition, mode) => {
  const request = { keyspace: 'a', key: new Uint8Array(1), replicas: undefined, context: undefined };
  const write = { request, condition, to: { type: 'delete' } } as const;
  await expect(writeKey(refusing(mode), write, (id) => id)).rejects.toThrow(kind);
});
