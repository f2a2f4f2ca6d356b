/** The packed product on the newer LTS lines of Node. All other tests run on the oldest Node that it supports. */
// @module-tag thorough
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cp, mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { findFreePorts } from '@kv/local-cluster';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { makeTemporaryFolder, type TemporaryFolder } from '../temporary-folder.ts';
import { PackedPackages } from './packed-packages.ts';

/** Has the installations `node-22`, `node-24` and `node-26`, each with `bin/node`, `bin/npm` and `include/node`. */
const installations = process.env['KV_NODE_INSTALLATIONS'] ?? '';
const how = installations ? '' : ' (needs Node 22, 24 and 26 in KV_NODE_INSTALLATIONS: see test-e2e/README.md)';

const pathWith = (major: number): string =>
  `${join(installations, `node-${major}/bin`)}${delimiter}${process.env['PATH']}`;

/** Sets the key to its second argument, if there is one, and prints the value. The value is long enough to be compressed. */
const application = `
import { connect } from 'kv';

const kv = await connect(process.env.KV_URL);
const values = kv.keyspace('default');
if (process.argv[2]) await values.set('key', process.argv[2].repeat(1000));
console.log(parseInt(process.versions.node), (await values.get('key')).length);
await kv.close();
`;

const embeddedApplication = `
import { openKv } from 'kv/embedded';

for (let opening = 0; opening < 2; opening++) {
  const kv = await openKv({ data: 'store' });
  const values = kv.keyspace();
  await values.set('openings', ((await values.get('openings')) ?? 0) + 1);
  console.log(String(await values.get('openings')));
  await kv.close();
}
`;

describe.skipIf(!installations)(`kv starts, writes, backs up and restores${how}`, { timeout: 900_000 }, () => {
  let folder: TemporaryFolder;
  let packed: PackedPackages;
  let project: string;

  beforeAll(async () => {
    folder = await makeTemporaryFolder();
    packed = await PackedPackages.pack(folder.path);
    // npm chooses better-sqlite3 13, whose binary fits every Node from 22 on.
    project = await packed.install('project', [packed.tarballOf('kv')], { PATH: pathWith(22) });
  }, 900_000);

  afterAll(() => folder[Symbol.asyncDispose]());

  it.each([22, 24, 26])('on Node %d with better-sqlite3 13', async (major) => {
    expect(await sqliteVersionIn(project)).toMatch(/^13\./);
    await useProduct(project, major, packed.environment);
  });

  // In CI, open-sqlite.test.ts shows that Node 24 collects none of these objects.
  it('on Node 24 with better-sqlite3 12, compiled against headers that make its garbage abort the process', {
    tags: 'soak',
  }, async () => {
    const older = await packed.install('older', [packed.tarballOf('kv'), 'better-sqlite3@12'], {
      PATH: pathWith(24),
      npm_config_build_from_source: 'better-sqlite3',
      npm_config_nodedir: await headersWithCleanupHook(join(folder.path, 'headers')),
      // Compiles in a fraction of the time.
      ...{ CFLAGS: '-O0', CXXFLAGS: '-O0' },
    });
    expect(await sqliteVersionIn(older)).toMatch(/^12\./);
    // A small young generation makes V8 collect so often that the abort is certain.
    await useProduct(older, 24, { ...packed.environment, NODE_OPTIONS: '--max-semi-space-size=1' });
  });
});

/** The version that `kv` loads. */
async function sqliteVersionIn(project: string): Promise<string> {
  const manifest = createRequire(join(project, 'node_modules/kv/package.json')).resolve('better-sqlite3/package.json');
  return (JSON.parse(await readFile(manifest, 'utf8')) as { version: string }).version;
}

/** Copies the headers of Node 24. If they are older than 24.19, it adds the cleanup hook of that version (nodejs/node#65446). */
async function headersWithCleanupHook(target: string): Promise<string> {
  await cp(join(installations, 'node-24/include/node'), join(target, 'include/node'), { recursive: true });
  const path = join(target, 'include/node/node_object_wrap.h');
  const header = await readFile(path, 'utf8');
  if (header.includes('CleanupHook')) return target;
  const hook = 'EnvironmentCleanupHook(v8::Isolate::GetCurrent(), Delete, this);';
  const changed = header
    .replace('#include "v8.h"', '#include "node.h"')
    .replace(
      ' ObjectWrap() {',
      ` static void Delete(void* wrap) { delete static_cast<ObjectWrap*>(wrap); }\n$& Add${hook}`,
    )
    .replace('~ObjectWrap() {', `$& Remove${hook}`);
  expect(changed.match(/CleanupHook/g)).toHaveLength(2);
  await writeFile(path, changed);
  return target;
}

async function useProduct(project: string, major: number, environment: NodeJS.ProcessEnv): Promise<void> {
  const cwd = await mkdtemp(join(project, 'run-'));
  const [port = 0] = await findFreePorts(1);
  const env = { ...environment, PATH: pathWith(major), KV_URL: `kv://127.0.0.1:${port}` };
  const kv = join(project, 'node_modules/.bin/kv');
  const run = async (program: string, ...args: string[]): Promise<string> => {
    const { stdout, stderr } = await promisify(execFile)(program, args, { cwd, env });
    // Node prints warnings there, for example about functions that it will remove.
    expect(stderr).toBe('');
    return stdout.trim();
  };
  await writeFile(join(cwd, 'application.js'), application);
  await writeFile(join(cwd, 'embedded.js'), embeddedApplication);
  expect(await run('node', 'embedded.js')).toBe('1\n2');

  const cluster = spawn(kv, ['start', '--nodes', '1', '--port', String(port)], { cwd, env });
  const ended = once(cluster, 'close');
  let printed = '';
  for (const stream of [cluster.stdout, cluster.stderr]) stream.on('data', (part) => (printed += String(part)));
  try {
    await vi.waitFor(() => expect(printed).toContain('cluster ready'), { timeout: 120_000, interval: 100 });
    expect(await run('node', 'application.js', 'a')).toBe(`${major} 1000`);
    expect(await run(kv, 'backup', '--to', 'backups')).toContain(' is in backups');
    expect(await run('node', 'application.js', 'bb')).toBe(`${major} 2000`);
    expect(await run(kv, 'restore', '--from', 'backups', '--keyspace', 'default')).toContain('is restored: 1 values');
    expect(await run('node', 'application.js')).toBe(`${major} 1000`);
  } finally {
    cluster.kill('SIGTERM');
    await ended;
  }
  expect(printed).not.toContain('Warning');
  expect(cluster.exitCode).toBe(0);
}
