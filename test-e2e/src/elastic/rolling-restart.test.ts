import { DocumentLoad } from '@kv/bench';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { expect, it, vi } from 'vitest';
import { makeTemporaryFolder } from '../temporary-folder.ts';

const load = { values: 200, valueBytes: 1000, perSecond: 300 } as const;

it('one node after the other restarts under load: no call fails, and no write is lost', {
  tags: 'soak',
}, async () => {
  await using folder = await makeTemporaryFolder();
  await using cluster = await LocalCluster.start({ nodes: 3, port: 'free', data: folder.path });
  await cluster.waitReady();
  await using client = await connect({ nodes: cluster.nodes.map(({ address }) => address) });
  const users = new DocumentLoad(client.keyspace<Uint8Array>('default'), load);
  await users.fill();
  users.start();
  const phases: ReturnType<DocumentLoad['endPhase']>[] = [];
  const countCalls = (): number => {
    phases.push(users.endPhase());
    return phases.reduce((sum, { done }) => sum + done, 0);
  };
  try {
    for (const node of cluster.nodes) {
      await node.restart();
      await cluster.waitReady();
    }
    await vi.waitUntil(() => countCalls() >= 400);
  } finally {
    await users.stop();
  }
  expect([...phases, users.endPhase()].flatMap(({ failed }) => Object.entries(failed))).toEqual([]);
  expect(await users.countLost()).toBe(0);
  expect(users.staleReads).toBe(0);
});
