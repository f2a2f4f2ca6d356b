import { chmodSync, cpSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { inlineJobs } from '../../core/index.ts';
import { bytes } from '../../testing/store.ts';
import { openStorage, repairStorage } from '../index.ts';
import { memoryDirectory } from '../testing/temporary-directory.ts';

const [GROUP, OTHERS] = [0o040, 0o004];
let home: string;

beforeEach(async () => {
  const directory = await memoryDirectory();
  home = directory.path;
  chmodSync(home, 0o755);
  return () => directory[Symbol.asyncDispose]();
});

/** The files below a directory that can be read with this permission bit. */
function readableWith(bit: number, directory = home): string[] {
  return readdirSync(directory).flatMap((name) => {
    const stats = statSync(join(directory, name));
    if (stats.isDirectory()) return stats.mode & (bit >> 2) ? readableWith(bit, join(directory, name)) : [];
    return stats.mode & bit ? [name] : [];
  });
}

/** Writes each kind of file, and calls `look` while the store is open. */
async function useStore(directory: string, look: () => void = () => undefined): Promise<void> {
  await using store = await openStorage(directory, { jobs: inlineJobs });
  await store.keptLog.begin('backup');
  await store.put(bytes('large'), new Uint8Array(100_000).fill(1));
  await store.checkpoint('copy');
  await store.put(bytes('small'), bytes('secret'));
  await store.keptLog.segments('backup');
  look();
}

function openToAll(): void {
  for (const name of readdirSync(home, { recursive: true, encoding: 'utf8' })) chmodSync(join(home, name), 0o755);
}

describe('openStorage', () => {
  it('creates no file that another user can read, even in a copy of a checkpoint', async () => {
    await useStore(home, () => expect(readableWith(GROUP).concat(readableWith(OTHERS))).toEqual([]));
    cpSync(join(home, 'checkpoints/copy'), join(home, 'backup'), { recursive: true });
    expect(readableWith(OTHERS, join(home, 'backup'))).toEqual([]);
  });

  it('makes the existing files of a store private, and leaves the directory and foreign files alone', async () => {
    await useStore(home);
    writeFileSync(join(home, 'notes.txt'), '');
    openToAll();
    await using store = await openStorage(home, { jobs: inlineJobs });
    expect(store.hasSync(bytes('small'))).toBe(true);
    expect([readableWith(GROUP), readableWith(OTHERS)]).toEqual([['notes.txt'], ['notes.txt']]);
    expect(statSync(home).mode & 0o777).toBe(0o755);
  });

  it('lets the group keep its access in a directory with the set-group-ID bit', async () => {
    await useStore(home);
    openToAll();
    chmodSync(home, 0o2755);
    await (await openStorage(home, { jobs: inlineJobs })).close();
    expect(readableWith(GROUP)).toContain('manifest.db');
    expect(readableWith(OTHERS)).toEqual([]);
  });
});

it('repairStorage leaves no file that another user can read', async () => {
  await useStore(home);
  openToAll();
  await repairStorage(home);
  expect(readableWith(OTHERS)).toEqual([]);
});
