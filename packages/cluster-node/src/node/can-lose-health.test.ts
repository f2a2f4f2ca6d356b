import { setImmediate as turn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { HealthProblem } from '../cluster/health/member-health.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import { canLose } from './can-lose.ts';

it('damaged members lower canLose, but not below 0, and members without room still count for reads', async () => {
  const cluster = await TestCluster.start({ turn });
  const { topology } = cluster.members[0]!.node!;
  await cluster.close();
  const given = (...problems: HealthProblem[]) => {
    const of = (member: string) => ({ problems: problems.filter((_, index) => cluster.members[index]!.id === member) });
    return canLose({
      membership: { isRecentlyHeard: () => true },
      topology: () => topology,
      stateOf: () => 'alive',
      health: { of },
    });
  };
  expect(given('no-majority')).toEqual({ data: 2, availability: 1 });
  expect(given('damaged')).toEqual({ data: 1, availability: 0 });
  expect(given('damaged', 'damaged', 'damaged')).toEqual({ data: 0, availability: 0 });
  expect(given('no-room', 'no-room')).toEqual({ data: 2, availability: -1, reads: 1 });
});
