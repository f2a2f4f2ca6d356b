import { expect, it } from 'vitest';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { World } from '../world/world.ts';
import { Burials } from './permanent-failures.ts';

it('nobody dies where all members are to leave', () => {
  const world = { scheduler: { after: (_: number, run: () => void) => run() } } as unknown as World;
  const cluster = { nodes: new Map([['node-1', { isToLeave: true }]]) } as unknown as SimulatedCluster;
  const random = new SeededRandom(1);
  const burials = new Burials({ world, cluster, random, deathChance: 1 });
  expect(burials.ended).toBe(false);
  burials.begin(1000);
  expect(burials.ended).toBe(true);
});
