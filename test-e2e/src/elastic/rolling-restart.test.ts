import { setTimeout as delay } from 'node:timers/promises';
import { ElasticLoad } from '@kv/bench';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { expect, it } from 'vitest';
import { isSoak } from '../soak.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';

const load = { values: 200, valueBytes: 1000, perSecond: isSoak ? 300 : 80 } as const;

it('one node after the other restarts under load: no call fails, and no write is lost', {
  tags: 'thorough',
  timeout: 120_000,
}, async () => {
  await using folder = await makeTemporaryFolder();
  await using cluster = await LocalCluster.start({ nodes: 3, port: 'free', data: folder.path });
  await cluster.waitReady();
  await using client = await connect({ nodes: cluster.nodes.map(({ address }) => address) });
  const users = new ElasticLoad(client.keyspace<Uint8Array>('default'), load);
  await users.fill();
  users.start();
  // However quickly the nodes restart, the load lasts for 400 calls.
  const loaded = delay((400 / load.perSecond) * 1000);
  try {
    for (const node of cluster.nodes) {
      await node.restart();
      await cluster.waitReady();
    }
    await loaded;
  } finally {
    await users.stop();
  }
  const { failed, done } = users.endPhase();
  expect(failed).toEqual({});
  expect(done).toBeGreaterThan(300);
  expect(await users.countLost()).toBe(0);
  expect(users.staleReads).toBe(0);
});
