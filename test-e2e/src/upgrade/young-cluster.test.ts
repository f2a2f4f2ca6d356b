/**
 * A node of 0.12.0 writes the formats of 0.5.0 until it has heard from all nodes. It also changes the topology before the
 * cluster's first atomic change. Today's nodes do neither, and must still work beside such a node.
 */
// @module-tag thorough
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { decodeIdentity, encodeIdentity } from '@kv/wire';
import { expect, it } from 'vitest';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { expectOtherCallsWork } from './other-calls.ts';
import { install, presentProgram, unpackRelease } from './release.ts';

const title =
  'upgrades and rolls back a cluster of 0.12.0 that has made no atomic change, and still writes old formats';

it(title, { timeout: 300_000 }, async () => {
  await using folder = await makeTemporaryFolder();
  const release = await unpackRelease('0.12.0', folder.path);
  const program = join(folder.path, 'node.js');
  await install(release.program, program);
  await using cluster = await LocalCluster.start({ nodes: 3, port: 'free', data: join(folder.path, 'data'), program });
  await cluster.waitReady();
  const identityFile = (number: number): string => join(cluster.data, cluster.node(number).name, 'identity.json');
  const identityOf = async (number: number) => decodeIdentity(await readFile(identityFile(number), 'utf8'));
  const startAs = async (number: number, wanted: string): Promise<void> => {
    const node = cluster.node(number);
    await install(wanted, program);
    await node.restart();
    await expect.poll(async () => (await fetch(`http://${node.address}/readyz`)).status).toBe(200);
  };
  // The nodes have stored no value yet. While the third one stays down, the others never hear from all nodes.
  await Promise.all(cluster.nodes.map((node) => node.stop()));
  for (const number of [1, 2, 3]) {
    await writeFile(identityFile(number), encodeIdentity({ ...(await identityOf(number)), version: 1 }));
  }
  await Promise.all([1, 2].map((number) => cluster.node(number).start()));
  const url = `kv://${cluster.node(1).address},${cluster.node(2).address}?timeout=60s`;
  await using client = await connect(url);
  await client.keyspaces.create('strong', { mode: 'strong' });
  const strong = client.keyspace<number>('strong');
  await strong.set('from', 10, { ttlMs: 3_600_000 });
  // The SDK chooses the coordinator by itself, so this uses HTTP.
  const transferAt = async (number: number): Promise<void> => {
    const operations = [
      { type: 'increment', key: 'from', by: -1 },
      { type: 'increment', key: 'to', by: 1 },
    ];
    const answer = await fetch(`http://${cluster.node(number).address}/v1/keyspaces/strong/atomic?timeout=60s`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ operations }),
    });
    expect(answer.status, await answer.text()).toBe(200);
  };
  const balances = () => strong.getMany(['from', 'to'], { atomic: true, values: true });

  await startAs(1, presentProgram);
  await transferAt(1);
  expect(await balances()).toEqual([9, 1]);
  expect([(await identityOf(1)).version, (await identityOf(2)).version ?? 1]).toEqual([2, 1]);

  await startAs(1, release.program);
  expect(await balances()).toEqual([9, 1]);
  await transferAt(2);

  await startAs(3, presentProgram);
  await startAs(2, presentProgram);
  await transferAt(3);
  expect(await balances()).toEqual([7, 3]);
  await expectOtherCallsWork(client);
});
