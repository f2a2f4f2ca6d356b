/** Nodes of a release that is too old are refused. Their cluster is upgraded by stopping all its nodes. */
// @module-tag thorough
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { expect, it } from 'vitest';
import { kvScript } from '../bundled-command.ts';
import { MixedLoad } from '../load/mixed-load.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { expectOtherCallsWork } from './other-calls.ts';
import { install, presentProgram, refusedVersion, unpackRelease } from './release.ts';

const refusal = /node-\d runs a release before 0\.12\.0.* upgrade all nodes to 0\.12\.0 first, or stop all nodes/;

const title = `refuses nodes of ${refusedVersion}, lets no server join across, and serves their data after a full stop`;

it(title, { timeout: 300_000 }, async () => {
  await using folder = await makeTemporaryFolder();
  const release = await unpackRelease(refusedVersion, folder.path);
  const program = join(folder.path, 'node.js');
  await install(release.program, program);
  await using cluster = await LocalCluster.start({ nodes: 3, port: 'free', data: join(folder.path, 'data'), program });
  await cluster.waitReady();
  const { address } = cluster.node(1);
  const url = `kv://${cluster.nodes.map((node) => node.address).join(',')}?timeout=60000ms`;
  await using earlier = await release.connect(url);
  await using load = new MixedLoad([{ name: 'earlier', client: earlier }]);
  await load.start();
  await expect.poll(() => load.done).toBeGreaterThan(100);
  await load.stop();
  const expectNoJoin = async (server: string, name: string, message: string | RegExp): Promise<void> => {
    const args = [server, '--join', address, '--data', join(folder.path, name)];
    await expect(promisify(execFile)(process.execPath, args)).rejects.toThrow(message);
    expect(await (await fetch(`http://${address}/v1/cluster/status`)).json()).toHaveProperty('members.length', 3);
  };
  await expectNoJoin(presentProgram, 'new', refusal);
  await expect(connect(url)).rejects.toMatchObject({ code: 'MEMBERS_TOO_OLD' });
  const options = { env: { ...process.env, KV_URL: url } };
  const reading = promisify(execFile)(process.execPath, [kvScript, 'get', 'key'], options);
  await expect(reading).rejects.toThrow('upgrade the nodes first');

  await install(presentProgram, program);
  await cluster.node(1).stop();
  await cluster.node(1).start();
  for (const name of ['node-1', 'node-2']) {
    await expect.poll(() => readFile(join(cluster.data, name, 'node.log'), 'utf8')).toMatch(refusal);
  }
  const statusOf = async (path: string): Promise<number> => (await fetch(`http://${address}${path}`)).status;
  await expect.poll(() => statusOf('/readyz')).toBe(200);
  const unserved = ['/readyz?healthy', '/readyz?caught-up', '/v1/keyspaces/plain/keys/lasting-0'];
  for (const path of unserved) expect(await statusOf(path), path).toBeGreaterThanOrEqual(500);

  await Promise.all(cluster.nodes.map((node) => node.stop()));
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await cluster.waitReady();
  await load.readBack();
  expect(load.complaints).toEqual([]);
  await using present = await connect(url);
  await expectOtherCallsWork(present);
  await expectNoJoin(release.program, 'old', 'this server runs a release before 0.12.0');
});
