/** Nodes of an earlier release become nodes of this one, one after the other, while clients of both releases work. */
// @module-tag thorough
import { execFile } from 'node:child_process';
import { rename, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect, type KvClient } from '@kv/client-sdk';
import { LocalCluster } from '@kv/local-cluster';
import { expect, it } from 'vitest';
import { followBackup } from '../backup-follower.ts';
import { kvScript, workspace } from '../bundled-command.ts';
import { isSoak } from '../soak.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { kinds, Load } from './load.ts';
import { unpackRelease } from './release.ts';

const present = {
  program: process.env['KV_NODE_PROGRAM'] ?? join(workspace, 'apps/node/dist/main.js'),
  command: kvScript,
};

const refusals = {
  '0.1.0': /manifest\.db has format version 3, this engine reads version 2/,
  '0.2.0': /got a topology with a part that this version does not know/,
  '0.3.0': /got a topology with a part that this version does not know/,
};

const olderUpgrades = [
  { earlier: '0.1.0', backup: 'none' },
  { earlier: '0.3.0', backup: 'earlier' },
  { earlier: '0.2.0', backup: 'earlier' },
  { earlier: '0.2.0', backup: 'present' },
] as const;

/** CI has time for the last release only. `older-clients.test.ts` and the samples of stored data cover the others there. */
const upgrades = [{ earlier: '0.4.0', backup: 'earlier' } as const, ...(isSoak ? olderUpgrades : [])];

it.for(upgrades)(
  'upgrades $earlier under load (backup command: $backup), and no call fails',
  { timeout: 300_000 },
  async ({ earlier, backup }) => {
    await using folder = await makeTemporaryFolder();
    const release = await unpackRelease(earlier, folder.path);
    const program = join(folder.path, 'node.js');
    await symlink(release.program, program);
    const data = join(folder.path, 'data');
    await using cluster = await LocalCluster.start({ nodes: 3, port: 'free', data, program });
    await cluster.waitReady();
    const restartAs = async (number: number, wanted: { readonly program: string }): Promise<void> => {
      await symlink(wanted.program, `${program}.new`);
      await rename(`${program}.new`, program);
      await cluster.node(number).restart();
      await cluster.waitReady();
    };
    // A write beside siblings can be retried only at its first node, so a call must outlast a restart.
    const url = `kv://${cluster.nodes.map(({ address }) => address).join(',')}?timeout=60000ms`;
    await using before = await release.connect(url);
    await using now = await connect(url);
    await using load = new Load([
      { name: 'earlier', client: before, givesUpSiblings: earlier === '0.1.0' },
      { name: 'present', client: now, givesUpSiblings: false },
    ]);
    await load.start();
    const { command } = backup === 'earlier' ? release : present;
    await using followed = backup === 'none' ? undefined : await follow(command, url, join(folder.path, 'backups'));

    const hasAtomicChanges = earlier !== '0.1.0' && earlier !== '0.2.0';
    for (const number of [1, 2, 3]) {
      if (!hasAtomicChanges) await expectNewCallsRefused(now);
      await restartAs(number, present);
    }
    if (backup === 'present' || hasAtomicChanges) {
      // The way back is still open.
      await restartAs(1, release);
      await restartAs(1, present);
    }
    await load.stop();
    await load.readBack();
    if (followed !== undefined) {
      await followed.restore();
      await load.readBack();
    }
    expect(load.complaints).toEqual([]);
    expect(load.calls).toBeGreaterThan(500);

    await expectNewCallsWork(now);
    // Nothing that this test does ends the way back to the last release.
    if (earlier === '0.4.0') return;
    if (earlier === '0.3.0') await endWayBack(url);
    // Now there is no way back. The earlier release leaves the folder as it is.
    await expect(restartAs(1, release)).rejects.toThrow(refusals[earlier]);
    await restartAs(1, present);
    await load.readBack();
    expect(load.complaints).toEqual([]);
  },
);

/** Runs `kv backup --follow` until `restore` replaces all keyspaces by what it has copied. */
async function follow(command: string, url: string, target: string) {
  const env = { ...process.env, KV_URL: url };
  const follower = await followBackup(command, target, env);
  const restore = async (): Promise<void> => {
    // The command of 0.2.0 makes no last copy when it stops.
    await follower.copiedUntil(new Date());
    await follower.stop();
    for (const keyspace of kinds) {
      const args = [present.command, 'restore', '--from', target, '--keyspace', keyspace];
      await promisify(execFile)(process.execPath, args, { env });
    }
  };
  return { ...follower, restore };
}

/** Maintenance is stored in a part of the topology that release 0.3.0 does not know. */
async function endWayBack(url: string): Promise<void> {
  const env = { ...process.env, KV_URL: url };
  await promisify(execFile)(process.execPath, [present.command, 'maintenance', '1h'], { env });
}

function transfer(client: KvClient): Promise<unknown> {
  return client.keyspace('strong').atomic().increment('from', -1).increment('to').commit();
}

/** A node that was upgraded refuses for the others, and the client refuses for a node that was not. */
async function expectNewCallsRefused(client: KvClient): Promise<void> {
  const tooOld = { code: 'MEMBERS_TOO_OLD' };
  await expect(client.keyspace('strong').scanPage({ order: 'descending' })).rejects.toMatchObject(tooOld);
  await expect(client.keyspace('strong').tryLock('lock')).rejects.toMatchObject(tooOld);
  await expect(client.keyspace().watch('a').next()).rejects.toMatchObject(tooOld);
  await expect(client.keyspaces.alter('default', { changesKeptMs: 60_000 })).rejects.toThrow(/release 0\.3\.0|upgrade/);
  await expect(transfer(client)).rejects.toMatchObject(tooOld);
}

async function expectNewCallsWork(client: KvClient): Promise<void> {
  const strong = client.keyspace('strong');
  expect((await strong.scanPage({ order: 'descending', limit: 1 })).entries).toHaveLength(1);
  for await (const entry of client.keyspace().watch('a')) {
    expect(entry.found).toBe(false);
    break;
  }
  await transfer(client);
  expect(await strong.getMany(['from', 'to'], { atomic: true, values: true })).toEqual([-1, 1]);
}
