/** Real processes that are killed, come back, or must not come back. */
// @module-tag thorough
import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from '@kv/client-sdk';
import { openLocalNode } from '@kv/local-cluster';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type RunningCluster, startCluster } from '../running-cluster.ts';

/** For all tests: only the last two cost it a member, which is the same one. */
let running: RunningCluster;
beforeAll(async () => {
  running = await startCluster();
});
afterAll(() => running[Symbol.asyncDispose]());

it('goes on with one of three killed, and serves what the killed one held once it is back', async () => {
  const { cluster } = running;
  await using kv = await connect(running.connection);
  const keyspace = kv.keyspace<string>('default');
  await keyspace.set('before', 'the kill', { w: 3 });
  cluster.node(2).kill('SIGKILL');
  await cluster.node(2).exited;
  await keyspace.set('during', 'the absence');
  expect(await keyspace.get('before')).toBe('the kill');
  expect(await keyspace.get('during')).toBe('the absence');
  await cluster.node(2).restart();
  await cluster.waitReady();
  const entry = await keyspace.getEntry('before', { r: 3 });
  expect(entry).toMatchObject({ found: true, value: 'the kill' });
  expect(entry.receipt.replicas.map(({ answer }) => answer)).toEqual(['held', 'held', 'held']);
});

it('stops a member whose folder was rolled back behind what the others saw of it', async () => {
  const { cluster } = running;
  const folder = join(cluster.data, 'node-3');
  const backup = join(cluster.data, 'backup');
  await cluster.node(3).stop();
  await cp(folder, backup, { recursive: true });
  for (let start = 0; start < 2; start += 1) await cluster.node(3).restart();
  await cluster.waitReady();
  await cluster.node(3).stop();
  await rm(folder, { recursive: true });
  await cp(backup, folder, { recursive: true });
  const node = openLocalNode({ data: cluster.data, number: 3 });
  await node.start().catch(() => undefined);
  const why = expect.stringContaining('replaced by an older copy') as string;
  expect(await node.exited).toMatchObject({ code: 1, message: why });
});

it('refuses to start a member whose folder was emptied, and says why', async () => {
  const { cluster } = running;
  await cluster.node(3).stop();
  await rm(join(cluster.data, 'node-3'), { recursive: true });
  await expect(openLocalNode({ data: cluster.data, number: 3 }).start()).rejects.toThrow(
    /writes that it acknowledged are missing/,
  );
});
