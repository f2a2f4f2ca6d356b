/** Collections and hashes of earlier releases, in a cluster that has split and in its encrypted backup: `testdata/application/<release>`. */
// @module-tag thorough
import { execFile } from 'node:child_process';
import { cp, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { describe, expect, it } from 'vitest';
import { kvScript, workspace } from '../bundled-command.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { checkAllData, connectRedis, keyspaces } from './application.ts';
import { soakReleases } from './kept-answers.ts';

const samples = join(workspace, 'test-e2e/testdata/application');
const ports = { port: 'free', redis: 'free' } as const;

const title = 'the application of %s';
const releases = (await readdir(samples)).filter((release) => !soakReleases.includes(release));
describe.each(releases)(title, { timeout: 120_000 }, testApplication);
describe.each(soakReleases)(title, { timeout: 120_000, tags: 'soak' }, testApplication);

function testApplication(release: string): void {
  it('finds its data in the folders of a cluster that has split', async () => {
    await using folder = await makeTemporaryFolder();
    await cp(join(samples, release, 'data'), folder.path, { recursive: true });
    await using cluster = await LocalCluster.start({ ...ports, data: folder.path });
    await cluster.waitReady();
    const plan = await fetch(`http://${cluster.node(1).address}/v1/cluster/plan`);
    expect(await plan.json()).toMatchObject({ partitions: 512 });
    await expectAllData(cluster);
  });

  it('finds its data after the restore of an encrypted backup whose log spans the split', async () => {
    await using folder = await makeTemporaryFolder();
    await cp(join(samples, release), folder.path, { recursive: true });
    await using cluster = await LocalCluster.start({ ...ports, nodes: 1, data: join(folder.path, 'new') });
    await cluster.waitReady();
    const options = { cwd: folder.path, env: { ...process.env, KV_URL: `kv://${cluster.node(1).address}` } };
    const kv = async (...args: string[]): Promise<string> =>
      (await promisify(execFile)(process.execPath, [kvScript, ...args, '--from', 'backups'], options)).stdout;
    expect(await kv('backup', 'verify', '--key-file', 'backup.key')).toContain(' is good: ');
    await kv('restore', '--yes', '--key-file', 'backup.key', ...keyspaces.flatMap((name) => ['--keyspace', name]));
    await expectAllData(cluster);
  });
}

async function expectAllData(cluster: LocalCluster): Promise<void> {
  await using kv = await connect(`kv://${cluster.node(1).address}`);
  using redis = connectRedis(cluster.node(1).redisAddress);
  await checkAllData(kv, redis);
}
