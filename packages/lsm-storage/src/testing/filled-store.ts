/** Stores with runs, value files, deletions and unflushed writes, for tests of verification, checkpoints and repair. */

import { CrashableFileSystem } from '../contract/index.ts';
import { BlockFile } from '../core/block-file/block-file.ts';
import { BlockWalk } from '../core/block-file/block-walk.ts';
import { noCodec, repair, type RepairReport, type StorageEngine, type StorageOptions } from '../core/index.ts';
import { runFile } from '../core/sorted-run/run-footer.ts';
import { valueFile } from '../core/value-file/value-file.ts';
import { openManifestImage } from '../node/index.ts';
import { bytes, openOn } from './store.ts';

/** These options prevent automatic flushes and compactions. Values of 200 bytes or more go to value files. */
export const FILLED_OPTIONS: StorageOptions = {
  memtableBytes: 1 << 20,
  blockBytes: 768,
  separateBytes: 200,
  scaling: 8,
  garbageRatio: 0.95,
};

/** Keys that end in 0 get a value that is large enough for a value file. */
export function valueOfKey(key: string, round: number): string {
  return `${key} in round ${round} `.repeat(key.endsWith('0') ? 20 : 1);
}

/** Writes 40 keys, of which the first 20 overlap the previous round, and deletes one of them. */
export async function writeRound(engine: StorageEngine, round: number, contents: Map<string, string>): Promise<void> {
  const writes: Promise<void>[] = [];
  for (let i = 20 * round; i < 20 * round + 40; i++) {
    const key = `key${String(i).padStart(4, '0')}`;
    const value = valueOfKey(key, round);
    contents.set(key, value);
    writes.push(engine.put(bytes(key), bytes(value)));
  }
  const gone = `key${String(20 * round + 7).padStart(4, '0')}`;
  contents.delete(gone);
  writes.push(engine.delete(bytes(gone)));
  await Promise.all(writes);
}

export interface FilledStore {
  readonly disk: CrashableFileSystem;
  readonly engine: StorageEngine;
  readonly contents: Map<string, string>;
}

/** Creates a store with three runs, each with a value file, and a fourth round of writes that is only in the log. */
export async function filledStore(options: StorageOptions = FILLED_OPTIONS): Promise<FilledStore> {
  const disk = new CrashableFileSystem();
  const engine = await openOn(disk, options);
  const contents = new Map<string, string>();
  for (let round = 0; round < 3; round++) {
    await writeRound(engine, round, contents);
    await engine.flush();
  }
  await writeRound(engine, 3, contents);
  return { disk, engine, contents };
}

/** A filled store that was closed. */
export async function closedStore(): Promise<Omit<FilledStore, 'engine'>> {
  const { disk, engine, contents } = await filledStore();
  await engine.close();
  return { disk, contents };
}

export function repairOn(disk: CrashableFileSystem): Promise<RepairReport> {
  const openManifest = (path: string): ReturnType<typeof openManifestImage> => openManifestImage(disk, path);
  return repair({ fileSystem: disk, codec: noCodec, openManifest });
}

/** Changes one byte in the middle of a file. */
export function damage(disk: CrashableFileSystem, path: string, at?: number): void {
  const contents = disk.contents(path);
  const position = at ?? contents.length >>> 1;
  contents[position] = (contents[position] as number) ^ 1;
  disk.place(path, contents);
}

/** Like `damage`, but changes the file in place, so that readers who have it open see the change. */
export async function corruptInPlace(disk: CrashableFileSystem, path: string, at: number): Promise<void> {
  const file = await disk.open(path, 'modify');
  await file.write(at, [Uint8Array.of((disk.contents(path)[at] as number) ^ 1)]);
  await file.sync();
  await file.close();
}

/** Returns the position and length of each block of a run or value file. The length includes the block's header. */
export async function blocksOf(disk: CrashableFileSystem, path: string): Promise<{ at: number; bytes: number }[]> {
  const number = Number.parseInt(path, 10);
  const file = await BlockFile.open(disk.clone(), path.endsWith('.run') ? runFile(number) : valueFile(number));
  const walk = new BlockWalk(file);
  const blocks: { at: number; bytes: number }[] = [];
  for (let found = await walk.next(); found !== undefined; found = await walk.next()) {
    blocks.push({ at: found.pointer.position, bytes: found.block.length });
  }
  await file.close();
  return blocks;
}

export async function filesOf(disk: CrashableFileSystem, suffix: string, directory = ''): Promise<string[]> {
  const names = await disk.list(directory);
  return names
    .filter((name) => name.endsWith(suffix))
    .map((name) => (directory === '' ? name : `${directory}/${name}`));
}
