// @module-tag thorough
import { connect } from '@kv/client-sdk';
import { expect, it } from 'vitest';
import { startCluster } from './test-cluster.ts';

it('runs two data centres, of which one serves while the other is killed', async () => {
  await using cluster = await startCluster({ dataCentres: { berlin: 1, paris: 2 } });
  const [berlin, paris] = [cluster.dataCentre('berlin'), cluster.dataCentre('paris')];
  await using kv = await connect(`${berlin.url}?timeout=60s`);
  const levels = { readLevel: 'local-quorum', writeLevel: 'local-quorum' } as const;
  await kv.keyspaces.create('orders', { replicas: { berlin: 1, paris: 2 }, ...levels });

  await paris.kill();
  await kv.keyspace('orders').set('order:1', 'paid');
  await paris.restart();

  await using abroad = await connect(`${paris.url}?timeout=60s`);
  await expect.poll(() => abroad.keyspace('orders').get('order:1')).toBe('paid');
  expect(paris.url.startsWith(`kv://${cluster.node(2).address},`)).toBe(true);
  expect(() => cluster.dataCentre('rome')).toThrow(expect.objectContaining({ code: 'UNKNOWN_NODE' }));
});
