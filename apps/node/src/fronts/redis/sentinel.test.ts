/** Runs unmodified Sentinel clients while their node fails. */
// @module-tag thorough
import { rmSync, writeFileSync } from 'node:fs';
import { Redis } from 'ioredis';
import { createSentinel } from 'redis';
import { expect, it, onTestFinished } from 'vitest';
import { RespClient } from '../../testing/resp-client.ts';
import { eventually, TestCluster } from '../../testing/test-cluster.ts';

it('ioredis and node-redis fail over when their node hangs, and when it stops', async () => {
  const cluster = await TestCluster.start({ redisDatabases: '0=redis' });
  const sentinels = cluster.redisPorts.map((port) => ({ host: '127.0.0.1', port }));
  const ioredis = new Redis({ sentinels, name: 'mymaster', db: 3 }).on('error', () => undefined);
  const nodeRedis = createSentinel({ sentinelRootNodes: sentinels, name: 'mymaster' }).on('error', () => undefined);
  onTestFinished(async () => {
    ioredis.disconnect();
    await nodeRedis.destroy();
    rmSync(cluster.hangFile(0), { force: true });
    await cluster.close();
  });
  await nodeRedis.connect();
  const count = () => Promise.all([ioredis.incr('count'), nodeRedis.incr('count')]);
  const ports = () => [ioredis.status === 'ready' && ioredis.stream.remotePort, nodeRedis.getMasterNode()?.port];
  const leave = (node: number) =>
    eventually(() => ports().every((port) => typeof port === 'number' && port !== cluster.redisPorts[node]));
  expect(await count()).toEqual([1, 1]);
  expect(ports()).toEqual([cluster.redisPorts[0], cluster.redisPorts[0]]);

  writeFileSync(cluster.hangFile(0), '');
  await leave(0);
  expect(await count()).toEqual([2, 2]);
  rmSync(cluster.hangFile(0));
  await eventually(async () => {
    using client = new RespClient(cluster.redisPorts[0]!);
    return (await client.send('GET', 'count')) === '$2';
  });

  await cluster.stopNode(1);
  await leave(1);
  expect(await count()).toEqual([3, 3]);
});
