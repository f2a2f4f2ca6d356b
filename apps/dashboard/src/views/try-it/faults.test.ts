import { expect, it } from 'vitest';
import type { Status, TryItNode } from '../../api/types.ts';
import type { Member } from '../../cluster/members.ts';
import { withClusterFaults, withStarterAdvice } from './faults.ts';

const node = { number: 1, name: 'node-1', address: '', state: 'running' } as const;

it.each([
  ['up', 'running'],
  ['silent', 'slow'],
  ['suspect', 'slow'],
  ['down', 'starting'],
])('a running node that the cluster sees as %s counts as %s', (state, judged) => {
  expect(withClusterFaults([node], [{ name: node.name, state } as Member])).toEqual([{ ...node, state: judged }]);
});

it.each<[Partial<TryItNode>, string]>([
  [{ state: 'starting' }, 'it is starting'],
  [{ state: 'running' }, 'its process runs, but does not answer yet'],
  [{ state: 'stopped' }, 'the advice of the cluster'],
  [{ isDiskHung: true }, 'the advice of the cluster'],
])('the advice about a down node with %j is: %s', (known, because) => {
  const status: object = { healing: { members: [{ name: node.name, because: 'the advice of the cluster' }] } };
  expect(withStarterAdvice(status as Status, [{ ...node, ...known }]).healing?.members).toEqual([
    { name: node.name, because },
  ]);
});
