/** Backups that earlier releases made restore whole: `testdata/backups/<release>`. */
// @module-tag thorough
import { execFile } from 'node:child_process';
import { cp, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '@kv/client-sdk';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { bundleCommand, workspace } from '../bundled-command.ts';
import { type RunningCluster, startCluster } from '../running-cluster.ts';
import { makeTemporaryFolder } from '../temporary-folder.ts';
import { type KeptAnswer, readAnswers, sampleFile, soakReleases } from './kept-answers.ts';
import { type BackupAnswers, backupsFolder } from './write-backup-sample.ts';

const samples = join(workspace, 'test-e2e/testdata/backups');

let running: RunningCluster;

beforeAll(bundleCommand, 120_000);
beforeAll(async () => {
  running = await startCluster();
});
afterAll(() => running[Symbol.asyncDispose]());

// The samples have the same keys, so each restore must not find those of the sample before.
afterEach(async () => {
  await using client = await connect(`${running.connection}?timeout=60s`);
  for (const { name } of await client.keyspaces.list()) {
    if (name !== 'default') await client.keyspaces.drop(name, { confirm: name });
  }
  await client.keyspaces.create('empty');
  await client.keyspaces.rename('empty', 'default', { replace: true });
});

const title = 'restores the backups that %s made';
const releases = (await readdir(samples)).filter((release) => !soakReleases.includes(release));
it.each(releases)(title, { timeout: 120_000 }, expectBackupsRestore);
it.each(soakReleases)(title, { timeout: 120_000, tags: 'soak' }, expectBackupsRestore);

async function expectBackupsRestore(release: string): Promise<void> {
  await using folder = await makeTemporaryFolder();
  await cp(join(samples, release, backupsFolder), folder.path, { recursive: true });
  const kept = JSON.parse(await readFile(join(samples, release, sampleFile), 'utf8')) as BackupAnswers;
  const kv = async (...args: string[]): Promise<string> => {
    const env = { ...process.env, KV_URL: running.connection };
    return (await promisify(execFile)(process.execPath, [join(workspace, 'dist/cli/kv.js'), ...args], { env })).stdout;
  };
  expect((await kv('backup', '--to', folder.path, '--verify')).match(/ is good: /g)).toHaveLength(2);
  const all = ['default', 'strong', 'siblings', 'mortal'].flatMap((name) => ['--keyspace', name]);
  for (const [name, answers] of Object.entries(kept)) {
    const said = await kv('restore', '--yes', '--from', folder.path, '--name', name, ...all);
    expect(said).not.toContain('corrupted');
    expect(said.includes('did not list its segments')).toBe(release === '0.2.0' && name !== 'plain');
    const restored = await readAnswers(`${running.url(1)}/v1/keyspaces`);
    expect(restored.map(contentOf)).toEqual(answers.map(contentOf));
    expect(restored.map(deadlineOf)).toEqual(answers.map(deadlineOf));
  }
}

function deadlineOf(answer: KeptAnswer | undefined): number {
  return new Date(answer?.headers['kv-deadline'] ?? 0).getTime();
}

/** Leaves out versions, ids and epochs, which a restore gives anew. */
function contentOf({ path, status, headers, body }: KeptAnswer): unknown {
  if (status === 300) {
    const { siblings } = JSON.parse(body) as { siblings: { contentType: string; value: string }[] };
    return { path, siblings: siblings.map(({ contentType, value }) => `${contentType} ${value}`).sort() };
  }
  if (path.includes('/') || status !== 200) return { path, status, body, type: headers['content-type'] };
  const settings = JSON.parse(body) as Record<string, unknown>;
  const known = ['name', 'replicas', 'mode', 'conflict', 'sloppy', 'readLevel', 'writeLevel', 'ttlMs', 'compressed'];
  return { path, settings: known.map((name) => settings[name]) };
}
