import type { TopologyKeyspace } from '@kv/wire';
import { expect, it } from 'vitest';
import { checkValueIn } from './request-checks.ts';

it.each([
  ['last-write-wins', 5, 1_048_576],
  ['siblings', 3, 1_048_576],
  ['siblings', 4, 1_015_808],
  ['siblings', 5, 812_646],
])('checkValueIn names the size that it accepts in a keyspace with %s and %i replicas', (conflict, replicas, limit) => {
  const keyspace = { mode: 'eventual', conflict, replicas } as TopologyKeyspace;
  const check = (bytes: number) => () => checkValueIn(keyspace, new Uint8Array(bytes), 2 ** 20);
  for (const bytes of [limit + 1, 2 ** 21]) expect(check(bytes)).toThrow(`must not exceed ${limit} bytes`);
  expect(check(limit)).not.toThrow();
});
