import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import Database from 'better-sqlite3';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { edit } from '../testing/manifest-edit.ts';
import { temporaryDirectory } from '../testing/temporary-directory.ts';
import { openManifestFile } from './manifest-file.ts';

afterEach(() => vi.restoreAllMocks());

function runOnNode(node: string, napi = '10'): void {
  vi.spyOn(process, 'versions', 'get').mockReturnValue({ ...process.versions, node, napi });
}

/** Makes every manifest call that creates native objects. Counts these objects, and how many a garbage collection frees. */
async function countObjects(commits: number): Promise<{ made: number; collected: number }> {
  const sample = new Database(':memory:');
  const native: unknown = Reflect.get(sample, Object.getOwnPropertySymbols(sample)[0]!);
  sample.close();
  const prototype = Object.getPrototypeOf(native) as Record<'prepare' | 'backup', (...values: unknown[]) => object>;
  const { prepare, backup } = prototype;
  const objects: WeakRef<object>[] = [];
  // This wrapper replaces a Vitest spy, which would keep the objects alive.
  const watched = (make: typeof prepare) =>
    function (this: object, ...values: unknown[]): object {
      const made = make.apply(this, values);
      objects.push(new WeakRef(this), new WeakRef(made));
      return made;
    };
  Object.assign(prototype, { prepare: watched(prepare), backup: watched(backup) });
  try {
    await useManifest(commits);
  } finally {
    Object.assign(prototype, { prepare, backup });
  }
  await setImmediate();
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return { made: objects.length, collected: objects.filter((object) => object.deref() === undefined).length };
}

async function useManifest(commits: number): Promise<void> {
  await using directory = await temporaryDirectory();
  const manifest = openManifestFile(directory.path);
  await manifest.load();
  for (let commit = 0; commit < commits; commit++) await manifest.commit(edit(commit + 1, 100));
  await manifest.copyTo('copy.db');
  await manifest.close();
}

it('lets Node 20 collect the objects of better-sqlite3', async () => {
  runOnNode('20.19.0');
  expect((await countObjects(2)).collected).toBeGreaterThan(0);
});

it('keeps all objects of better-sqlite3 alive on Node 24, and further commits add no objects', async () => {
  runOnNode('24.19.0');
  const { made } = await countObjects(2);
  expect(await countObjects(10)).toEqual({ made, collected: 0 });
});

it.each(['20.19.0', '22.13.1', '23.5.0'])(
  'refuses better-sqlite3 13 on Node %s, which lacks Node-API 10',
  async (node) => {
    runOnNode(node, '9');
    Reflect.set(Database.prototype, 'explain', () => undefined);
    onTestFinished(() => void Reflect.deleteProperty(Database.prototype, 'explain'));
    await expect(useManifest(0)).rejects.toThrow(`better-sqlite3 13 crashes Node ${node}: it needs Node-API 10`);
  },
);

it('open-sqlite.ts is the only module that imports better-sqlite3', () => {
  const sources = join(import.meta.dirname, '../..');
  const importers = readdirSync(sources, { recursive: true, encoding: 'utf8' })
    .filter((file) => /(?<!\.test)\.ts$/.test(file))
    .filter((file) => readFileSync(join(sources, file), 'utf8').includes("from 'better-sqlite3'"));
  expect(importers).toEqual(['node/sqlite/open-sqlite.ts']);
});
