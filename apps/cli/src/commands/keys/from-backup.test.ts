/** `kv get --from` and `kv export --from`. Each test has a prefix of its own. */
// @module-tag thorough
import { randomBytes } from 'node:crypto';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { beforeAll, expect, it, vi } from 'vitest';
import { findEndpoint } from '../../admin/endpoint.ts';
import { copyCluster } from '../../backup/copying/copy-cluster.ts';
import { LogFollower } from '../../backup/following/log-follower.ts';
import { FolderTarget } from '../../backup/targets/folder-target.ts';
import { pathOfIndex } from '../../backup/targets/log-index.ts';
import { useFolder, useSource } from '../../testing/backup-setup.ts';
import { backup } from '../../testing/commands.ts';
import { MemoryBucket } from '../../testing/memory-bucket.ts';
import { shell } from '../../testing/shell.ts';

const source = useSource({ nodes: 3 });
const folder = useFolder();

const kinds = { plain: {}, strong: { mode: 'strong' }, siblings: { conflict: 'siblings' } } as const;
beforeAll(async () => {
  for (const [name, settings] of Object.entries(kinds)) await source.kv.keyspaces.create(name, settings);
});

/** Runs the command while `KV_URL` names no cluster. */
async function read(line: string, from = folder) {
  const url = process.env['KV_URL'];
  vi.stubEnv('KV_URL', 'no cluster');
  return shell(`${line} --from ${from}`).finally(() => vi.stubEnv('KV_URL', url));
}

it.each(Object.keys(kinds))(
  '--from prints the same as the cluster did at the time of the backup, in keyspace %s',
  async (name) => {
    const keyspace = source.kv.keyspace(name);
    await keyspace.setMany(Array.from({ length: 40 }, (_, n) => [`a/${n}`, { n }] as const));
    await keyspace.set('a/1', 'again '.repeat(500), { ttlMs: 3_600_000 });
    await keyspace.set(Uint8Array.of(97, 47, 255), Uint8Array.of(0, 255));
    await keyspace.setMany(['{a}1', '{a}2', 'a0', '~catalog'].map((key) => [key, key] as const));
    await shell(`delete --prefix a/2 --yes -k ${name}`);
    const lines = [
      ...['export', 'export a/', 'export {a}', 'export a/ --gt a/1 --lte a/30', 'export --gte b --lt a'],
      ...['export --segment 0/3', 'export a/ --segment 2/3', 'get a/3', 'get a/2', 'get a/', 'get ~catalog'],
      ...['get a/1', 'get YS__ --encoding base64url', 'export a/1 --written-at'],
    ].map((line) => `${line} -k ${name}`);
    const results = async (run: typeof read | typeof shell) => {
      const all = [];
      for (const line of lines)
        all.push(await run(line).then(({ code, bytes }) => [line, code, bytes.toString('latin1')]));
      const described = JSON.parse((await run(`get a/1 -k ${name} --json`)).out) as object;
      return [all, { ...described, context: undefined }];
    };
    const then = await results(shell);
    await backup(['--to', folder]);
    await shell(`delete --all --yes -k ${name}`);
    expect(await results(read)).toEqual(then);
    expect(await read(`get a/3 -k ${name}`)).toMatchObject({ code: 0, out: '{"n":3}', err: '' });
  },
);

it('--from reads the backup that --name selects, at the moment of --at', async () => {
  const keyspace = source.kv.keyspace();
  await keyspace.set('c', 'first');
  await backup(['--to', folder, '--name', 'first']);
  await keyspace.set('c/deleted', 'kept');
  const [target, endpoint] = [new FolderTarget(folder), findEndpoint(undefined)];
  const log = new LogFollower(target, 'one', await copyCluster(endpoint, target, { name: 'one', follows: true }));
  await keyspace.set('c', 'second');
  // Pause, because writes in the same millisecond as the moment would count as before it.
  await pause(20);
  const moment = new Date();
  await pause(20);
  await keyspace.set('c', 'third');
  await keyspace.delete('c/deleted');
  await pause(20);
  await log.fetch(endpoint);
  await log.end(endpoint);
  expect((await read('get c --name first')).out).toBe('first');
  expect((await read(`get c --at ${moment.toISOString()}`)).out).toBe('second');
  expect((await read('export c')).out).toContain('third');
  expect((await read('get c --name one')).out).toBe('first');
  expect((await read('export c/ --name one')).out).toContain('kept');
  expect((await read(`get c --name one --at ${moment.toISOString()}`)).out).toBe('second');
  await shell(`restore --from ${folder} --name one --keyspace default --as restored --yes`);
  expect((await shell('get c -k restored')).out).toBe('third');
  // The advice about a corrupted description leads to the latest data.
  writeFileSync(join(folder, 'first.json'), 'garbage');
  const advice = /add (--name .*)/.exec((await read('get c')).err)?.[1];
  expect((await read(`get c ${advice}`)).out).toBe('third');
  // The backup's own moment needs no log.
  writeFileSync(join(folder, pathOfIndex('one')), 'garbage');
  expect(await read('get c/deleted --name one')).toMatchObject({ code: 0, out: 'kept', err: '' });
  writeFileSync(join(folder, 'one.json'), 'garbage');
  expect((await read('get c --name one --json')).err).toContain('BACKUP_DAMAGED');
});

it('--at leaves out a later touch and a later restore of a prefix, although their writes are backdated', async () => {
  const [keyspace, names] = [source.kv.keyspace(), ['default', 'siblings']];
  for (const name of names) await source.kv.keyspace(name).set('g/restored', 'first');
  await backup(['--to', folder, '--name', 'before']);
  const [target, endpoint] = [new FolderTarget(folder), findEndpoint(undefined)];
  for (const name of names) await shell(`put g/restored second --replace -k ${name}`);
  await keyspace.setMany(['g/shortened', 'g/ended'].map((key) => [key, 'kept'] as const));
  const log = new LogFollower(target, 'two', await copyCluster(endpoint, target, { name: 'two', follows: true }));
  const exported = async (run: typeof read | typeof shell, more = '') => {
    const all = [];
    for (const name of names) all.push((await run(`export g/ -k ${name}${more}`)).out);
    return all;
  };
  const then = await exported(shell);
  await pause(20);
  const moment = new Date();
  await pause(20);
  await keyspace.touch('g/shortened', { ttlMs: 3_600_000 });
  await keyspace.touch('g/ended', { expiresAt: moment.getTime() - 60_000 });
  for (const name of names)
    await shell(`restore --from ${folder} --name before --prefix g/r --replace --yes -k ${name}`);
  const now = await exported(shell);
  await log.fetch(endpoint);
  await log.end(endpoint);
  for (const lines of then) expect(lines).toContain('second');
  for (const lines of now) expect(lines).toContain('first');
  expect(await exported(read, ` --at ${moment.toISOString()}`)).toEqual(then);
  expect(await exported(read)).toEqual(now);
});

it('kv get --from downloads only a small part of an encrypted backup in S3', async () => {
  const bucket = await MemoryBucket.start();
  const values = Array.from({ length: 300 }, (_, n) => [`d/${n}`, randomBytes(50_000)] as const);
  await source.kv.keyspaces.create('large');
  await source.kv.keyspace('large').setMany(values, { timeoutMs: 120_000 });
  const keyFile = join(folder, 'backup.key');
  const [publicKey = ''] = /age1\w+/.exec((await shell(`backup key --to ${keyFile}`)).out) ?? [];
  await backup(['--to', 's3://backups', '--encrypt-to', publicKey]);
  await source.kv.keyspaces.drop('large', { confirm: 'large' });
  expect((await read('get d/7 -k large', 's3://backups')).err).toContain('--key-file');
  bucket.sent.clear();
  const { bytes } = await read(`get d/7 -k large --key-file ${keyFile}`, 's3://backups');
  expect(bytes).toEqual(values[7]?.[1]);
  const stored = [...bucket.objects.values()].reduce((sum, { length }) => sum + length, 0);
  expect(bucket.sentOf('')).toBeLessThan(stored / 4);
});

it('--from skips one corrupted copy, and fails if too few are left', async () => {
  await source.kv.keyspace().set('e', 'kept', { level: 'all' });
  await source.kv.keyspaces.create('hasty', { writeLevel: 'one' });
  await source.kv.keyspace('hasty').set('e', 'kept', { level: 'all' });
  await backup(['--to', folder]);
  const corrupt = (member: number): void => {
    const files = join(folder, 'files', readdirSync(join(folder, 'files'))[member] ?? '');
    for (const name of readdirSync(files).filter((each) => each.startsWith('manifest')))
      writeFileSync(join(files, name), 'garbage');
  };
  corrupt(0);
  expect(await read('get e')).toMatchObject({
    code: 0,
    out: 'kept',
    err: expect.stringContaining('corrupted') as string,
  });
  // At the write level `one`, the corrupted copy may be the only one with a write.
  for (const line of ['get e -k hasty', 'export -k hasty']) {
    const refused = await read(line);
    expect(refused).toMatchObject({
      code: 1,
      out: '',
      err: expect.stringContaining('add --accept-data-loss') as string,
    });
    expect(refused.err).not.toContain('restor');
    expect(await read(`${line} --accept-data-loss`)).toMatchObject({
      code: 0,
      out: expect.stringContaining('kept') as string,
    });
  }
  for (const member of [1, 2]) corrupt(member);
  expect((await read('get e --accept-data-loss')).err).toContain('too few replicas of keyspace default');
  for (const line of ['get e --json', 'export --json'])
    expect(await read(line)).toMatchObject({
      code: 1,
      out: '',
      err: expect.stringContaining('BACKUP_DAMAGED') as string,
    });
});

it.each([
  ['get f --at 2026-12-31T23:59:00Z', '--at must have a --from'],
  ['export --name first', '--name must have a --from'],
  ['get f --from=', '--from must not be empty'],
  ['get f --from backups --level all', '--level must not be given with --from'],
  [`get ${'f'.repeat(4097)} --from backups`, 'a key must have 1 to 4096 bytes'],
])('wrong options for reading a backup are refused (%#)', async (line, message) => {
  expect(await shell(line)).toMatchObject({ code: 1, out: '', err: expect.stringContaining(message) as string });
});
