import { setImmediate as turn } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { defaultStrategies, Standing, type Strategies, Takeover, Takings } from '../index.ts';
import { TestCluster } from '../testing/test-cluster.ts';

it('strategies with the names of release 0.2.0 are still used, and get their parts under the old names', async () => {
  const [standings, takings] = [[] as Standing[], [] as Takings[]];
  const strategies: Strategies = {
    ...defaultStrategies,
    standing: (...given) => standings[standings.push(new Standing(...given)) - 1]!,
    takeover(dependencies, job) {
      takings.push(dependencies.takings);
      return new Takeover(dependencies, job);
    },
  };
  const cluster = await TestCluster.start({ turn, partitions: 8, strategies });
  onTestFinished(() => cluster.close());
  await cluster.elapse(500);
  await cluster.addMember();
  const { plans } = cluster.members[0]!.node!;
  await cluster.elapseUntil(() => takings.length > 0 && plans.current().state === 'still');
  expect(takings[0]).toBeInstanceOf(Takings);
  expect(standings.map((standing) => standing.takings)).toContain(takings[0]);
});
