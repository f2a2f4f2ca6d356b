import type { TopologyState } from '@kv/wire';
import { expect, it } from 'vitest';
import { firstTopology } from '../../cluster/topology/first-topology.ts';
import { emptyElastic } from '../../cluster/topology/next-ring.ts';
import { RingTopology } from '../../cluster/topology/ring-topology.ts';
import { explainStall } from './stall.ts';

const idOf = (n: number): string => `00000000-0000-4000-8000-00000000000${n}`;
const first = firstTopology({
  clusterId: idOf(0),
  partitions: 8,
  members: [1, 2, 3, 4].map((n) => ({ id: idOf(n), name: `m${n}`, address: `m:${n}` })),
  keyspaces: [{ id: 1, name: 'default', replicas: 3 }],
});
const leaving = { ...first, elastic: { ...emptyElastic, leaving: [3] } };
const emptied = { ...leaving, owners: first.owners.map((_, partition) => partition % 3) };
const waiting = {
  ...first,
  elastic: { ...emptyElastic, moving: [{ partition: 0, keyspaceId: 1, owners: [0, 1, 3] }] },
};

it.each<[RegExp, TopologyState, number[], string[]]>([
  [/^a majority of the voters .* no answer from m2, m3$/, leaving, [2, 3], ['m2']],
  [/^there is no answer from m2: start or reconnect m2, or replace or remove/, leaving, [2], ['m2']],
  [/^there is no answer from m4: check the disk of m4, or replace/, leaving, [4], ['m4']],
  [/^too few owners .* no answer from m4$/, waiting, [4], []],
  [/^too few nodes would hold the replicas without m4/, leaving, [], []],
  [/^m4 may still keep hints .* check the disk of m4, or remove it$/, emptied, [4], []],
  [/^m4 is a voter/, { ...emptied, voters: [1, 2, 4].map(idOf) }, [3], []],
  [/^m4 is still handing over the hints/, emptied, [], []],
  [/or its journals: .* journal-handover-failed$/, { ...emptied, journals: [] }, [], []],
])('explains a stall as %s', (sentence, state, down, waitingFor) => {
  const isUp = (member: string): boolean => !down.map(idOf).includes(member);
  const healthOf = (member: string) => (member === idOf(4) ? { problems: ['cannot-sync' as const] } : undefined);
  const facts = { isUp, healthOf, waitingFor, failureOf: () => undefined };
  expect(explainStall(new RingTopology(state), facts)).toMatch(sentence);
});
