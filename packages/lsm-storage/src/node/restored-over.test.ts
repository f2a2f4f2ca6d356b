/**
 * Copying a backup over the directory of a newer store leaves some of the newer files. The store must open with the backup's state
 * or not at all, and following the advice in the error message must restore the backup.
 */
// @module-tag thorough

import { cpSync } from 'node:fs';
import { cp, mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { describe, expect, it, vi } from 'vitest';
import { bytes, contentsOf } from '../testing/store.ts';
import { CorruptionError, inlineJobs, openStorage, type OpenStorageOptions, type StorageEngine } from './index.ts';
import { memoryDirectory } from './testing/temporary-directory.ts';

const OPTIONS: OpenStorageOptions = { jobs: inlineJobs };
const POINT_IN_TIME: OpenStorageOptions = { ...OPTIONS, recovery: 'point-in-time' };

type Step = (storage: StorageEngine) => Promise<unknown>;

const put =
  (value: string): Step =>
  (storage) =>
    storage.put(bytes('key'), bytes(value));
const flush: Step = (storage) => storage.flush();
const compact: Step = (storage) => storage.compact();

/** Opens the store, runs the steps, and leaves the directory as after a crash or a clean close. */
async function live(directory: string, steps: readonly Step[], crashes: boolean): Promise<void> {
  const storage = await openStorage(directory, OPTIONS);
  for (const step of steps) await step(storage);
  if (crashes) await cp(directory, `${directory}.crashed`, { recursive: true });
  await storage.close();
  if (!crashes) return;
  await rm(directory, { recursive: true });
  await cp(`${directory}.crashed`, directory, { recursive: true });
  await rm(`${directory}.crashed`, { recursive: true });
}

/** Returns the value of the store's only key, or the error if the store does not open. */
async function valueIn(directory: string, options: OpenStorageOptions = OPTIONS): Promise<unknown> {
  try {
    const storage = await openStorage(directory, options);
    const value = contentsOf(storage).get('key');
    await storage.close();
    return value;
  } catch (error) {
    return error;
  }
}

const BEFORE: readonly (readonly [string, readonly Step[]])[] = [
  ['in the log', [put('old')]],
  ['in a run', [put('old'), flush]],
];
const AFTER: readonly (readonly [string, readonly Step[]])[] = [
  ['in the log', [put('new')]],
  ['in the log behind runs', [put('newer'), flush, put('newer'), flush, put('new')]],
  ['in one run alone', [put('newer'), flush, put('new'), compact]],
];
const cases = BEFORE.flatMap(([before, first]) =>
  AFTER.flatMap(([after, then]) =>
    [false, true].map((crashes) => ({ before, first, after, then, crashes, end: crashes ? 'a crash' : 'its end' })),
  ),
);

describe('a backup copied over a newer store', () => {
  it.each(cases)('is refused: value $before, newer $after, after $end', async ({ first, then, crashes }) => {
    await using directory = await memoryDirectory();
    const [store, backup] = [join(directory.path, 'store'), join(directory.path, 'backup')];
    for (const backedUpAfterCrash of [false, true]) {
      await live(store, first, backedUpAfterCrash);
      await cp(store, backup, { recursive: true });
      await live(store, then, crashes);
      await cp(backup, store, { recursive: true });
      for (const options of [OPTIONS, { ...OPTIONS, readOnly: true }, OPTIONS]) {
        const refused = await valueIn(store, options);
        expect(refused).toBeInstanceOf(CorruptionError);
        expect(String(refused)).toMatch(
          /does not belong to this store.* empty the directory and copy the backup again/,
        );
      }
      const asOfManifest = await valueIn(store, POINT_IN_TIME);
      if (!(asOfManifest instanceof CorruptionError)) expect(asOfManifest).toBe('old');
      await rm(store, { recursive: true });
      await cp(backup, store, { recursive: true });
      expect(await valueIn(store)).toBe('old');
      for (const path of [store, backup]) await rm(path, { recursive: true });
    }
  });

  it.each(AFTER)('is refused if it is a checkpoint, and the newer value was %s', async (_, then) => {
    await using directory = await memoryDirectory();
    const store = join(directory.path, 'store');
    const storage = await openStorage(store, OPTIONS);
    await put('old')(storage);
    await storage.checkpoint('backup');
    for (const step of then) await step(storage);
    await storage.close();
    await cp(join(store, 'checkpoints/backup'), join(directory.path, 'backup'), { recursive: true });
    await cp(join(directory.path, 'backup'), store, { recursive: true });
    expect(await valueIn(store)).toBeInstanceOf(CorruptionError);
    expect(await valueIn(store, POINT_IN_TIME)).toBe('old');
    expect(await valueIn(store)).toBe('old');
  });

  it('is refused if it was copied while the store was open', async () => {
    await using directory = await memoryDirectory();
    const [store, backup] = [join(directory.path, 'store'), join(directory.path, 'backup')];
    const storage = await openStorage(store, { ...OPTIONS, memtableBytes: 4096 });
    // This value is so large that the flush starts a new, empty segment.
    await storage.put(bytes('key'), new Uint8Array(2000));
    for (const step of [put('old'), flush]) await step(storage);
    await cp(store, backup, { recursive: true });
    await put('new')(storage);
    await storage.close();
    await cp(backup, store, { recursive: true });
    expect(String(await valueIn(store))).toMatch(/does not belong to this store: it was written after .* was copied/);
    expect(await valueIn(store, POINT_IN_TIME)).toBe('old');
    expect(await valueIn(store)).toBe('old');
  });

  it('is refused if it comes from another store that was opened the same number of times', async () => {
    await using directory = await memoryDirectory();
    const [store, other] = [join(directory.path, 'store'), join(directory.path, 'other')];
    await live(other, [], false);
    await live(other, [put('old')], false);
    for (const value of ['newer', 'new']) await live(store, [put(value)], false);
    await cp(other, store, { recursive: true });
    expect(await valueIn(store)).toBeInstanceOf(CorruptionError);
  });
});

describe('a store that crashed', () => {
  it('opens even if it crashes again while the manifest records the next opening', async () => {
    await using directory = await memoryDirectory();
    const store = join(directory.path, 'store');
    await live(store, [put('old'), flush], true);
    const images: string[] = [];
    const pragma = Reflect.get(Database.prototype, 'pragma') as (this: Database, ...question: unknown[]) => unknown;
    const spy = vi.spyOn(Database.prototype, 'pragma').mockImplementation(function (this: Database, ...question) {
      if (question[0].startsWith('wal_checkpoint')) {
        const image = `${store}.${images.length}`;
        cpSync(store, image, { recursive: true });
        images.push(image);
      }
      return pragma.apply(this, question);
    });
    await live(store, [put('new')], false);
    spy.mockRestore();
    expect(images.length).toBeGreaterThan(0);
    for (const image of images) expect(await valueIn(image)).toBe('old');
  });
});

describe('a store that was closed', () => {
  it.each(BEFORE)('is refused if it has a value %s and its newest segment is missing', async (_, steps) => {
    await using directory = await memoryDirectory();
    const store = join(directory.path, 'store');
    await live(store, [put('older')], false);
    await live(store, [...steps, put('new')], false);
    const newest = (await readdir(store))
      .filter((name) => name.endsWith('.log'))
      .sort()
      .at(-1)!;
    await rm(join(store, newest));
    for (const options of [OPTIONS, { ...OPTIONS, readOnly: true }]) {
      expect(String(await valueIn(store, options))).toContain(
        `${newest} is corrupted at byte 0: the segment is missing`,
      );
    }
    const left = await valueIn(store, POINT_IN_TIME);
    expect(['older', 'old']).toContain(left);
    expect(await valueIn(store)).toBe(left);
  });
});

describe('files of an application', () => {
  it.each([
    ['1700000000.log', 'my own\n'],
    ['1700000000.log', ''],
    ['1700000000123456789.log', 'my own\n'],
    ['0000000000.log', 'my own\n'],
    ['1700000000.run', 'my own\n'],
    ['1700000000.run', ''],
    ['0000000001.run', 'my own\n'],
    ['1700000000.values', 'my own\n'],
    ['1700000000.values', ''],
    ['reserve', 'my own\n'],
  ])('the store leaves a file %s with the content %j alone', async (name, content) => {
    await using directory = await memoryDirectory();
    const store = join(directory.path, 'store');
    await mkdir(store);
    await writeFile(join(store, name), content);
    await live(store, [put('first'), flush, put('second'), flush], false);
    await live(store, [put('third'), compact], true);
    expect(await valueIn(store)).toBe('third');
    expect(await readdir(store)).toContain(name);
  });

  it('the error names a file that has the name of the next segment', async () => {
    await using directory = await memoryDirectory();
    const store = join(directory.path, 'store');
    await live(store, [put('value')], false);
    const [segment] = (await readdir(store)).filter((name) => name.endsWith('.log'));
    const next = `${String(Number.parseInt(segment!, 10) + 1).padStart(10, '0')}.log`;
    await writeFile(join(store, next), 'my own\n');
    expect(String(await valueIn(store))).toContain(
      `${next} is corrupted at byte 0: it does not begin with "kv-log"; if the file does not belong to the store`,
    );
    expect(await readdir(store)).toContain(next);
  });
});
