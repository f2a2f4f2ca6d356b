import type { CollectedMember } from '@kv/cluster-node/internal';
import type { ActivityReport } from '@kv/wire';
import { expect, it } from 'vitest';
import { findCatchingUp } from './catching-up.ts';

function reported(id: string, backlog?: Partial<ActivityReport['backlog']>): CollectedMember {
  const report = backlog === undefined ? {} : { backlog: { rangesToCompare: 0, hints: [], ...backlog } };
  return { id, name: id, state: 'reported', report: report as ActivityReport };
}

const holding = (id: string, count: number, oldestAgeMs: number) =>
  reported(id, { hints: [{ owner: 'c', count, oldestAgeMs }] });

const found = (...members: CollectedMember[]) => Object.fromEntries(findCatchingUp(members));

it('findCatchingUp sums the hints that all nodes hold for a node, once one hint is overdue', () => {
  expect(found(holding('a', 9000, 60_000), holding('b', 7, 10), reported('c', {}))).toEqual({
    c: { hints: 9007, ranges: 0 },
  });
});

it('recent hints alone do not mean that a node is catching up', () => {
  expect(found(holding('a', 30, 200), holding('b', 7, 4999), reported('c', {}))).toEqual({});
});

it('a node with ranges to compare is catching up', () => {
  expect(found(holding('a', 3, 200), reported('c', { rangesToCompare: 40 }))).toEqual({ c: { hints: 3, ranges: 40 } });
});

it.each(['down', 'silent'] as const)('a node that is %s is not catching up', (state) => {
  expect(found(holding('a', 9000, 60_000), { id: 'c', name: 'c', state })).toEqual({});
});

it('a node that reports no backlog is catching up while hints wait for it', () => {
  expect(found(holding('a', 9000, 60_000), reported('b'), reported('c'))).toEqual({ c: { hints: 9000, ranges: 0 } });
});
