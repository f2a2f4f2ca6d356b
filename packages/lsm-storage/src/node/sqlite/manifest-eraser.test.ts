import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Manifest, ManifestEdit } from '../../core/index.ts';
import { edit } from '../testing/manifest-edit.ts';
import { temporaryDirectory } from '../testing/temporary-directory.ts';
import { openManifestFile } from './manifest-file.ts';

/** The sizes give rows that share a page, and long rows with and without room in their last page. */
const sizeOf = (seed: number): number => 16 + ((seed * 7919) % ([200, 3000, 40_000][seed % 3] as number));
const marked = (run: number, bytes: number): Uint8Array => new Uint8Array(Buffer.alloc(bytes, `<${run}>`));
const pagesOf = (run: number): { firstKey: Uint8Array; index: Uint8Array; filter: Uint8Array }[] =>
  [0, 1, 2].map((i) => ({
    firstKey: marked(run, 9),
    index: marked(run, sizeOf(run * 3 + i)),
    filter: marked(run, 64),
  }));

/** Adds and removes runs in a scattered order, so that SQLite moves rows and reuses pages. */
class Runs {
  readonly live: number[] = [];
  #last = 0;

  async change(manifest: Manifest, added: number, removed: number): Promise<void> {
    const addedRuns = Array.from({ length: added }, () => {
      const number = ++this.#last;
      const { run } = edit(number, 0).addedRuns[0]!;
      const references = Array.from({ length: 20 }, (_, file) => ({ file, values: 1, bytes: number }));
      const keys = { smallestKey: marked(number, sizeOf(number) % 5000), largestKey: marked(number, 30) };
      return { run: { ...run, ...keys, references }, pages: pagesOf(number), valueFile: undefined };
    });
    const gone = Array.from({ length: removed }, (_, i) => this.live.splice((i * 31) % this.live.length, 1)).flat();
    const change: ManifestEdit = { ...edit(this.#last, 0), addedRuns, removedRuns: gone, forgottenRuns: gone };
    await manifest.commit(change);
    this.live.push(...addedRuns.map(({ run }) => run.number));
  }

  removedIn(directory: string): number[] {
    const text = ['', '-wal'].map((end) => readFileSync(join(directory, `manifest.db${end}`), 'latin1')).join();
    const found = new Set(Array.from(text.matchAll(/<(\d+)>(?:<\1>)+/g), ([, run]) => Number(run)));
    return [...found].filter((run) => !this.live.includes(run));
  }
}

async function eraseAll(manifest: Manifest): Promise<number> {
  let steps = 1;
  while (await manifest.erase?.()) steps++;
  return steps;
}

async function opened(directory: string): Promise<Manifest> {
  const manifest = openManifestFile(directory);
  await manifest.load();
  return manifest;
}

it('erase() of a manifest file removes all deleted rows in several steps, and keeps the other rows', async () => {
  await using directory = await temporaryDirectory();
  const [manifest, runs] = [await opened(directory.path), new Runs()];
  for (let round = 0; round < 2; round++) {
    await runs.change(manifest, 150, 0);
    await runs.change(manifest, 10, 60);
    expect(runs.removedIn(directory.path)).not.toEqual([]);
    // An edit between two steps makes the erasure begin again.
    expect(await manifest.erase?.()).toBe(true);
    await runs.change(manifest, 5, 30);
    expect(await eraseAll(manifest)).toBeGreaterThan(1);
    expect(runs.removedIn(directory.path)).toEqual([]);
    // The cache of SQLite must not bring the old bytes back.
    await runs.change(manifest, 20, 0);
    expect(runs.removedIn(directory.path)).toEqual([]);
  }
  await manifest.close();
  const again = await opened(directory.path);
  const contentOf = (index: Uint8Array): string => Buffer.from(index).toString('latin1');
  const stored = runs.live.flatMap((run) => [0, 1, 2].map((page) => contentOf(again.page(run, page).index)));
  expect(stored).toEqual(runs.live.flatMap((run) => pagesOf(run).map(({ index }) => contentOf(index))));
  await again.close();
});

it('erase() of a manifest file refuses a page whose parts do not add up, and leaves the page as it is', async () => {
  await using directory = await temporaryDirectory();
  const [manifest, path] = [await opened(directory.path), join(directory.path, 'manifest.db')];
  await new Runs().change(manifest, 1, 0);
  await eraseAll(manifest);
  const damaged = readFileSync(path);
  // The second page holds the state table. With its row count set to 0, the bytes of its row would seem unused.
  damaged.writeUInt16BE(0, 4096 + 3);
  writeFileSync(path, damaged);
  for (let attempt = 0; attempt < 2; attempt++)
    await expect(eraseAll(manifest)).rejects.toMatchObject({ code: 'CORRUPTION' });
  expect(readFileSync(path).equals(damaged)).toBe(true);
  await manifest.close();
});
