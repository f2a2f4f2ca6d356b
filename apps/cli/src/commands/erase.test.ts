/** Tests `kv erase` together with `kv backup --follow`, restores and indexes. */
// @module-tag thorough
import { randomBytes } from 'node:crypto';
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Keyspace } from '@kv/client-sdk';
import { afterEach, beforeEach, expect, it, type MockInstance, vi } from 'vitest';
import { findEndpoint } from '../admin/endpoint.ts';
import { copyCluster } from '../backup/copying/copy-cluster.ts';
import { LogFollower } from '../backup/following/log-follower.ts';
import { FolderTarget } from '../backup/targets/folder-target.ts';
import { runCommand } from '../main.ts';
import { useFolder, useSource } from '../testing/backup-setup.ts';
import { backup, restore } from '../testing/commands.ts';

const source = useSource({ nodes: 2, replicas: 2 }, 'each');
const folder = useFolder();
const kv = async (line: string): Promise<string> => String(await runCommand(line.split(' '), 'kv'));
const members = () => [0, 1].map((index) => source.cluster.node(index).member);
let stderr: MockInstance<typeof process.stderr.write>;

beforeEach(() => void (stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)));
afterEach(() => void vi.restoreAllMocks());

/** Makes all nodes report what `change` returns for their status. */
function reportIndexKeys(change: (completedId: number) => object | undefined): void {
  for (const { erasure } of members()) {
    const status = erasure.status.bind(erasure);
    vi.spyOn(erasure, 'status').mockImplementation(
      () => ({ ...status(), indexKeys: change(status().completedId) }) as never,
    );
  }
}

it('kv erase suggests an option that drops the log of a dead kv backup --follow, and that option works', async () => {
  const target = new FolderTarget(folder);
  const copied = await copyCluster(findEndpoint(undefined), target, { name: 'first', follows: true });
  await source.kv.keyspace().set('key', 'value');
  for (const { copies } of members()) vi.spyOn(copies.log, 'isFollowed').mockReturnValue(false);
  await expect(kv('erase --timeout 3s')).rejects.toThrow('run kv erase --drop-kept-logs');
  expect(await kv('status')).toContain('run kv erase --drop-kept-logs');
  expect(await kv('erase --drop-kept-logs')).toContain('deleted values are erased up to');
  expect(existsSync(join(source.cluster.folder, 'node-1/kept', copied.path.split('/').at(-1)!))).toBe(false);
  const fetching = new LogFollower(target, 'first', copied).fetch(findEndpoint(undefined));
  await expect(fetching).rejects.toMatchObject({ code: 'UNKNOWN_BACKUP' });
});

it('kv erase names the keyspace of an interrupted restore, and succeeds after the suggested command', async () => {
  await source.kv.keyspaces.create('carts', { conflict: 'siblings' });
  await source.kv.keyspace('carts').set('key', 'value');
  await backup(['--to', folder]);
  const set = Object.getOwnPropertyDescriptor(Keyspace.prototype, 'set')?.value as Keyspace['set'];
  vi.spyOn(Keyspace.prototype, 'set').mockImplementation(function (this: Keyspace, ...call) {
    return this.name.startsWith('restoring.0.') ? set.apply(this, call) : Promise.reject(new Error('interrupted'));
  });
  await expect(restore(['--from', folder, '-k', 'carts', '--yes'])).rejects.toThrow('interrupted');
  const message = await kv('erase --timeout 3s').catch((error: Error) => error.message);
  await kv(/run kv (keyspace drop restoring\S+ --yes)/.exec(message)?.[1] ?? expect.fail(message));
  expect(await kv('erase')).toContain('deleted values are erased up to');
});

it('kv erase --values-only does not wait for index keys, and shows how far values and index keys are erased', async () => {
  await source.kv.keyspaces.create('app', { mode: 'strong' });
  await source.kv.keyspace('app').set('users.email.1/sada ', 'id');
  await source.kv.keyspace('app').delete('users.email.1/sada ');
  const both = /deleted values are erased up to .*\ndeleted index keys are erased up to .*; an erasure after /;
  expect(await kv('erase --values-only')).toMatch(both);
  expect(await kv('status')).toMatch(both);
});

it('kv erase waits for the index keys that remain after its first pass, but not for index keys deleted later', async () => {
  const passes = new Set<number>();
  const nowMs = Date.now();
  reportIndexKeys((completedId) => {
    if (completedId > 0) passes.add(completedId);
    const oldestMs = nowMs + (passes.size < 3 ? 0 : 1);
    return { erasedUpToMs: 1, left: { oldestMs, newestMs: oldestMs, purgedByMs: Date.now() } };
  });
  const { indexKeys } = JSON.parse(await kv('erase --json')) as { indexKeys: { erasedUpToMs: number } };
  expect(passes.size).toBe(3);
  expect(indexKeys.erasedUpToMs).toBeGreaterThan(nowMs - 1000);
  expect(stderr.mock.calls.join()).toContain('waiting until');
});

it('kv erase reports no success if a node has not looked for index keys', async () => {
  reportIndexKeys(() => undefined);
  await expect(kv('erase')).rejects.toMatchObject({ code: 'MEMBERS_TOO_OLD' });
  await kv('erase --values-only');
});

it('kv erase waits for the checkpoint of a running backup, and names the remedy for an abandoned checkpoint', async () => {
  const [{ copies, erasure }] = members() as [ReturnType<typeof members>[0]];
  await copies.make('copy').complete;
  erasure.request();
  await expect.poll(() => erasure.status()).toMatchObject({ heldBy: [], waitingFor: [{ reason: 'checkpoint' }] });
  vi.spyOn(copies, 'hasMade').mockReturnValue(false);
  await expect(kv('erase --timeout 3s')).rejects.toThrow('run rm -r checkpoints/copy');
});

it('kv erase removes an imported value after its deletion', async () => {
  const secret = randomBytes(24).toString('hex');
  const isOnDisk = (): boolean =>
    globSync(join(source.cluster.folder, '*/*.{log,run,values}')).some((path) => readFileSync(path).includes(secret));
  writeFileSync(join(folder, 'keys.jsonl'), `${JSON.stringify({ key: 'card', value: { text: secret } })}\n`);
  await runCommand(['import', join(folder, 'keys.jsonl')], 'kv');
  // Without this read, the deletion could get an earlier timestamp than the write of the command's client.
  expect(await source.kv.keyspace().get('card')).toBe(secret);
  expect(await source.kv.keyspace().delete('card')).toMatchObject({ outcome: 'applied' });
  expect(isOnDisk()).toBe(true);
  await kv('erase');
  expect(isOnDisk()).toBe(false);
});
