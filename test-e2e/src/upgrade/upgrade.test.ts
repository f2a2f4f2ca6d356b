/** Nodes of the last release become nodes of this one, one after the other, while clients of both releases work. */
// @module-tag thorough
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { expect, it } from 'vitest';
import { followBackup } from '../backup-follower.ts';
import { kvScript } from '../bundled-command.ts';
import { kinds, MixedLoad } from '../load/mixed-load.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { startMirrors } from './mirrors.ts';
import { expectCallsWithoutLocksWork, expectOtherCallsWork } from './other-calls.ts';
import { install, lastRelease, presentProgram, unpackRelease } from './release.ts';

it('upgrades the last release under load, rolls a node back midway, and no call fails', {
  timeout: 300_000,
}, async () => {
  await using folder = await makeTemporaryFolder();
  const release = await unpackRelease(lastRelease.version, folder.path);
  const program = join(folder.path, 'node.js');
  await install(release.program, program);
  await using cluster = await LocalCluster.start({ nodes: 3, port: 'free', data: join(folder.path, 'data'), program });
  await cluster.waitReady();
  // A write beside siblings can be retried only at its first node, so a call must outlast a restart.
  const url = `kv://${cluster.nodes.map(({ address }) => address).join(',')}?timeout=60000ms`;
  await using before = await release.connect(url);
  await using now = await connect(url);
  await using load = new MixedLoad([
    { name: 'earlier', client: before },
    { name: 'present', client: now },
  ]);
  await load.start();
  await using mirrors = await startMirrors([now, before]);
  await using followed = await follow(release.command, url, join(folder.path, 'backups'));

  const expectClientsWork = async (): Promise<void> => {
    const { done } = load;
    await expect.poll(() => load.done).toBeGreaterThan(done + 100);
    await Promise.all([before, now].map(expectOtherCallsWork));
  };
  const restartAs = async (number: number, wanted: string): Promise<void> => {
    await install(wanted, program);
    await mirrors.write();
    await cluster.node(number).restart();
    await cluster.waitReady();
    await expectClientsWork();
  };
  await expectClientsWork();
  for (const number of [1, 2]) await restartAs(number, presentProgram);
  await restartAs(1, release.program);
  for (const number of [1, 3]) await restartAs(number, presentProgram);
  await mirrors.expectComplete();
  await load.stop();
  await load.readBack();
  await followed.restore();
  await load.readBack();
  expect(load.complaints).toEqual([]);
  await expectCallsWithoutLocksWork(now);
});

/** Runs `kv backup --follow` until `restore` replaces all keyspaces by what it has copied. */
async function follow(command: string, url: string, target: string) {
  const env = { ...process.env, KV_URL: url };
  const follower = await followBackup(command, target, env);
  const restore = async (): Promise<void> => {
    await follower.copiedUntil(new Date());
    await follower.stop();
    const args = [kvScript, 'restore', '--yes', '--from', target, ...kinds.flatMap((name) => ['--keyspace', name])];
    await promisify(execFile)(process.execPath, args, { env });
  };
  return { ...follower, restore };
}
