/** An application begins with a store in its own process, and later has servers on the same folder. */
// @module-tag thorough
import { join } from 'node:path';
import { connect } from '@kv/client-sdk';
import { openKv } from '@kv/embedded';
import { LocalCluster } from '@kv/local-cluster';
import { readCluster, writeCluster } from '@kv/member-host';
import { expect, it, vi } from 'vitest';
import { makeTemporaryFolder } from '../temporary-folder.ts';

const timeoutMs = 30_000;

it('a folder goes from openKv to kv start and back, and then grows into a cluster', { timeout: 300_000 }, async () => {
  await using folder = await makeTemporaryFolder();
  const data = join(folder.path, 'data');
  const serve = () => LocalCluster.start({ data, port: 'free' });
  const text = 'compressed '.repeat(100);
  {
    await using kv = await openKv({ data, timeoutMs });
    await kv.keyspaces.create('counters', { mode: 'strong' });
    await kv.keyspace('counters').increment('visits', 1);
    await kv.keyspace('default').set('text', text);
    await expect(serve()).rejects.toThrow(`in use by an application (process ${process.pid})`);
  }
  {
    await using cluster = await serve();
    await cluster.waitReady();
    await expect(openKv({ data })).rejects.toMatchObject({ code: 'DATA_IN_USE' });
    await using kv = await connect({ nodes: [cluster.node(1).address], timeoutMs });
    expect(kv.cluster.members).toMatchObject([{ address: cluster.node(1).address }]);
    await kv.keyspace('counters').increment('visits', 1);
    await kv.keyspaces.create('later');
  }
  {
    await using kv = await openKv({ data, timeoutMs });
    await kv.keyspace('counters').increment('visits', 1);
    await kv.keyspaces.drop('later', { confirm: 'later' });
  }
  {
    await using cluster = await serve();
    await cluster.waitReady();
    const joined = await cluster.join();
    await cluster.waitReady();
    await using kv = await connect({ nodes: [joined.address], timeoutMs });
    // The new node takes its ranges first.
    await vi.waitFor(() => kv.keyspaces.alter('default', { replicas: 2 }), { interval: 250 });
    expect(await kv.keyspace('counters').get('visits')).toBe(3);
    expect(await kv.keyspace('default').get('text')).toBe(text);
  }
  await expect(openKv({ data })).rejects.toMatchObject({ code: 'DATA_OF_CLUSTER' });

  // If a server has joined from another folder, only the stored topology names it.
  const { clusterId, members } = readCluster(data)!;
  writeCluster(data, { clusterId, members: members.slice(0, 1) });
  await expect(openKv({ data })).rejects.toMatchObject({ code: 'DATA_OF_CLUSTER' });
});
