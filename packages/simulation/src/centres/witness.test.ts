// @module-tag thorough
import { expect, it } from 'vitest';
import { totalPowerLoss } from '../world/disk/crash.ts';
import { World } from '../world/world.ts';
import { serversIn, SiteCluster, siteNetwork } from './site-cluster.ts';

it.each([
  ['berlin', 'paris'],
  ['paris', 'berlin'],
])('after a witness has joined two servers, a strong keyspace survives the loss of %s', async (lost, left) => {
  const cluster = await new SiteCluster(new World({ seed: 1, network: siteNetwork }), {
    founders: serversIn({ berlin: 1, paris: 1 }),
    keyspaces: [{ id: 1, name: 'accounts', mode: 'strong', replicas: 2 }],
    line: { roundTripMs: 20 },
  }).start();
  await cluster.meet();
  const accounts = (await cluster.connect(left)).keyspace<number>('accounts');
  const numbers = Array.from({ length: 50 }, (_, index) => index);
  await cluster.finish('the writes did not end', Promise.all(numbers.map((each) => accounts.set(`key-${each}`, each))));

  await cluster.join({ site: 'rome', weight: 0.01 });
  await cluster.until(
    'the witness got no replica',
    () => cluster.serving().topology.state.keyspaces[0]?.replicas === 3,
  );
  await cluster.settle();
  cluster.nodesIn(lost)[0]!.crash(totalPowerLoss);
  await cluster.world.run(20_000);

  const values = await cluster.finish(
    'the reads did not end',
    Promise.all(numbers.map((each) => accounts.get(`key-${each}`))),
  );
  expect(values).toEqual(numbers);
  await cluster.finish('the write did not end', accounts.set('key-0', 7));
  expect(await cluster.finish('the read did not end', accounts.get('key-0'))).toBe(7);
});
