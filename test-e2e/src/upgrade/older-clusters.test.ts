/** Clusters of the releases before 0.4.0 serve today's client, and are upgraded by stopping all their nodes. */
// @module-tag thorough
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { expect, it } from 'vitest';
import { MixedLoad } from '../load/mixed-load.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { expectNewCallsRefused, expectNewCallsWork } from './new-calls.ts';
import { install, presentProgram, unpackRelease } from './release.ts';

const run = promisify(execFile);

const refusal = /node-\d runs a release before 0\.4\.0.* upgrade all nodes to 0\.4\.0 first, or stop all nodes/;

const title =
  "a cluster of %s serves today's client, is refused by a node of today, and starts on today's nodes after a stop, after which its servers cannot join";

it.for(['0.1.0', '0.2.0', '0.3.0'])(title, async (version) => {
  await using folder = await makeTemporaryFolder();
  const release = await unpackRelease(version, folder.path);
  const program = join(folder.path, 'node.js');
  await install(release.program, program);
  await using cluster = await LocalCluster.start({
    nodes: 3,
    port: 'free',
    data: join(folder.path, 'data'),
    program,
  });
  await cluster.waitReady();
  await using client = await connect(`kv://${cluster.nodes.map(({ address }) => address).join(',')}?timeout=60000ms`);
  await using load = new MixedLoad([{ name: 'present', client }]);
  await load.start();
  await expect.poll(() => load.done).toBeGreaterThan(150);
  await load.stop();
  await (version === '0.3.0' ? expectNewCallsWork(client) : expectNewCallsRefused(client));

  await install(presentProgram, program);
  await cluster.node(1).stop();
  await cluster.node(1).start();
  await expect.poll(() => readFile(join(cluster.data, 'node-1/node.log'), 'utf8')).toMatch(refusal);

  await Promise.all(cluster.nodes.map((node) => node.stop()));
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await cluster.waitReady();
  await load.readBack();
  expect(load.complaints).toEqual([]);
  await expectNewCallsWork(client);
  if (version === '0.1.0') return;

  const { address } = cluster.node(1);
  const joining = run(process.execPath, [release.program, '--join', address, '--data', join(folder.path, 'new')]);
  await expect(joining).rejects.toThrow('this server runs a release before 0.5.0');
  expect(await (await fetch(`http://${address}/v1/cluster/status`)).json()).toHaveProperty('members.length', 3);
});
