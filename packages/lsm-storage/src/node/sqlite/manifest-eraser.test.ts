import { createHash } from 'node:crypto';
import { cpSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { type Random, seededRandom } from '../../contract/index.ts';
import type { Manifest, ManifestEdit } from '../../core/index.ts';
import { edit } from '../testing/manifest-edit.ts';
import { temporaryDirectory } from '../testing/temporary-directory.ts';
import { openAsOneFile, openManifestFile } from './manifest-file.ts';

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
  readonly #choose: (index: number) => number;

  /** @param choose returns a number that selects the next run to remove */
  constructor(choose = (index: number): number => index * 31) {
    this.#choose = choose;
  }

  async change(manifest: Manifest, added: number, removed: number): Promise<void> {
    const addedRuns = Array.from({ length: added }, () => {
      const number = ++this.#last;
      const { run } = edit(number, 0).addedRuns[0]!;
      const references = Array.from({ length: 20 }, (_, file) => ({ file, values: 1, bytes: number }));
      const keys = { smallestKey: marked(number, sizeOf(number) % 5000), largestKey: marked(number, 30) };
      return { run: { ...run, ...keys, references }, pages: pagesOf(number), valueFile: undefined };
    });
    const gone = Array.from({ length: removed }, (_, i) =>
      this.live.splice(this.#choose(i) % this.live.length, 1),
    ).flat();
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

/** Returns SQLite's verdict on a copy of the manifest, and a digest of the rows of each table. */
async function inspect(directory: string): Promise<{ integrity: unknown; tables: string[] }> {
  await using copy = await temporaryDirectory();
  cpSync(directory, copy.path, { recursive: true });
  const database = openAsOneFile(join(copy.path, 'manifest.db'));
  const tables = ['state', 'run', 'run_reference', 'value_file', 'page'].map((table) => {
    const hash = createHash('sha1');
    for (const row of database.prepare(`SELECT * FROM ${table}`).all())
      for (const value of Object.values(row as object)) hash.update(Buffer.isBuffer(value) ? value : `${value},`);
    return hash.digest('hex');
  });
  const integrity = database.pragma('integrity_check', { simple: true });
  database.close();
  return { integrity, tables };
}

it.each([1, 2, 3])(
  'erase() of a manifest file keeps all rows and removes all deleted rows, with the random edits of seed %d',
  { tags: 'thorough' },
  async (seed) => {
    await using directory = await temporaryDirectory();
    await using twinDirectory = await temporaryDirectory();
    const randomBelow = (random: Random) => (end: number) => Math.floor(random() * end);
    const scattered = (random: Random): Runs => new Runs(() => randomBelow(random)(1000));
    const below = randomBelow(seededRandom(seed));
    const [runs, twinRuns] = [scattered(seededRandom(seed)), scattered(seededRandom(seed))];
    // The twin gets the same edits, and is never erased.
    const twin = await opened(twinDirectory.path);
    let manifest = await opened(directory.path);
    for (let round = 0; round < 6; round++) {
      for (let edits = 1 + below(4); edits > 0; edits--) {
        const [added, removed] = [below(70), below(runs.live.length + 1)];
        const steps = below(3);
        for (let step = 0; step < steps; step++) await manifest.erase?.();
        const stepDuringEdit = below(2) === 0 ? manifest.erase?.() : undefined;
        await Promise.all([runs.change(manifest, added, removed), stepDuringEdit]);
        await twinRuns.change(twin, added, removed);
      }
      if (below(4) === 0) manifest = await manifest.close().then(() => opened(directory.path));
      await eraseAll(manifest);
      expect(runs.removedIn(directory.path)).toEqual([]);
      expect(await inspect(directory.path)).toEqual({ ...(await inspect(twinDirectory.path)), integrity: 'ok' });
    }
    await Promise.all([manifest.close(), twin.close()]);
  },
);

it('erase() of a manifest file begins again after an edit during a step', async () => {
  await using directory = await temporaryDirectory();
  const [manifest, runs] = [await opened(directory.path), new Runs()];
  await runs.change(manifest, 200, 0);
  await runs.change(manifest, 0, 190);
  expect(await manifest.erase?.()).toBe(true);
  // The edit puts rows into the free pages that the erasure has yet to clear, and is long enough for a checkpoint.
  await Promise.all([manifest.erase?.(), runs.change(manifest, 200, 5)]);
  const before = await inspect(directory.path);
  await eraseAll(manifest);
  expect(await inspect(directory.path)).toEqual({ ...before, integrity: 'ok' });
  expect(runs.removedIn(directory.path)).toEqual([]);
  await manifest.close();
});

it('erase() of a manifest file leaves the file alone that has replaced it', async () => {
  await using directory = await temporaryDirectory();
  const [manifest, path] = [await opened(directory.path), join(directory.path, 'manifest.db')];
  const runs = new Runs();
  await runs.change(manifest, 10, 0);
  await runs.change(manifest, 0, 5);
  await manifest.copyTo('copy');
  renameSync(join(directory.path, 'copy'), path);
  const other = readFileSync(path);
  await expect(eraseAll(manifest)).rejects.toMatchObject({ code: 'IO_ERROR' });
  expect(readFileSync(path).equals(other)).toBe(true);
  await manifest.close();
});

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
