/** The packed product on the newer LTS lines of Node. All other tests run on the oldest Node that it supports. */
// @module-tag thorough
import { cp, readFile, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { makeTemporaryFolder, type TemporaryFolder } from '../temporary-folder.ts';
import { PackedPackages } from './packed-packages.ts';
import { useProduct } from './use-product.ts';

/** Has the installations `node-22`, `node-24` and `node-26`, each with `bin/node`, `bin/npm` and `include/node`. */
const installations = process.env['KV_NODE_INSTALLATIONS'] ?? '';
const how = installations ? '' : ' (needs Node 22, 24 and 26 in KV_NODE_INSTALLATIONS: see test-e2e/README.md)';

const pathWith = (major: number): string =>
  `${join(installations, `node-${major}/bin`)}${delimiter}${process.env['PATH']}`;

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
    await useProduct(project, { ...packed.environment, PATH: pathWith(major) }, { major });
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
    const environment = { ...packed.environment, PATH: pathWith(24), NODE_OPTIONS: '--max-semi-space-size=1' };
    await useProduct(older, environment, { major: 24 });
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
