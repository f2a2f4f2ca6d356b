/** This release has no stored format that the last one lacks, so a cluster can roll back after the upgrade has ended. */
// @module-tag thorough
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { expect, it } from 'vitest';
import { kvScript } from '../bundled-command.ts';
import { kinds, MixedLoad } from '../load/mixed-load.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { expectOtherCallsWork } from './other-calls.ts';
import { install, lastRelease, presentProgram, unpackRelease } from './release.ts';

const title = 'rolls a cluster back to the last release under load, which restores what this release backs up';

it(title, { timeout: 300_000 }, async () => {
  await using folder = await makeTemporaryFolder();
  const release = await unpackRelease(lastRelease.version, folder.path);
  const program = join(folder.path, 'node.js');
  await install(presentProgram, program);
  const data = join(folder.path, 'data');
  await using cluster = await LocalCluster.start({ nodes: 3, port: 'free', data, program });
  await cluster.waitReady();
  const url = `kv://${cluster.nodes.map(({ address }) => address).join(',')}?timeout=60000ms`;
  await using client = await connect(url);
  await using load = new MixedLoad([{ name: 'present', client }]);
  const expectClientWorks = async (): Promise<void> => {
    const { done } = load;
    await expect.poll(() => load.done).toBeGreaterThan(done + 100);
    await expectOtherCallsWork(client);
  };
  await load.start();
  await expectClientWorks();

  await install(release.program, program);
  for (const node of cluster.nodes) {
    await node.restart();
    await cluster.waitReady();
    await expectClientWorks();
  }
  await load.stop();
  await load.readBack();

  const run = (...args: string[]) =>
    promisify(execFile)(process.execPath, args, { env: { ...process.env, KV_URL: url } });
  const backups = join(folder.path, 'backups');
  await run(kvScript, 'backup', '--to', backups);
  await run(release.command, 'restore', '--from', backups, '--yes', ...kinds.flatMap((name) => ['--keyspace', name]));
  await load.readBack();
  expect(load.complaints).toEqual([]);
});
