import { expect, it } from 'vitest';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { SeededRandom } from '../world/kernel/seeded-random.ts';
import { World } from '../world/world.ts';
import { Recruiter } from './recruiter.ts';

it.each([
  ['TOO_MANY_MEMBERS', true],
  ['MEMBER_DOWN', false],
])('a server that is refused with %s gives up: %s', async (code, givesUp) => {
  const changeMembers = (_: unknown, __: number, done: (result: unknown) => void) =>
    done({ outcome: 'refused', error: { code } });
  const nodes = new Map([['node-1', { node: { ready: true, changeMembers } }]]);
  const cluster = { nodes, drawMember: () => ({ name: 'node-2' }) } as unknown as SimulatedCluster;
  const world = new World({ seed: 1 });
  const recruiter = new Recruiter({ world, cluster, random: new SeededRandom(1), onlyAmbushes: true });
  recruiter.begin(1000);
  expect(recruiter.ended).toBe(false);
  await world.run(10_000);
  expect(recruiter.ended).toBe(givesUp);
});
