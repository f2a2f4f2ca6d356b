/**
 * Opens a store whose value files stay in the target. Their chunks are downloaded when they are first read, so a restore
 * does not download the values of every replica, nor those that it wrote before an interruption.
 */
import { createWriteStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import {
  inlineJobs,
  NodeFileSystem,
  openManifestFile,
  type OpenMode,
  StorageEngine,
  StorageError,
  type StorageFile,
  systemClock,
  ZstdCodec,
} from '@kv/lsm-storage';
import { systemKey } from '@kv/wire';
import { inParallel } from '../targets/in-parallel.ts';
import type { FileRange } from '../targets/target.ts';

export type ReadRange = (position: number, length: number) => Promise<FileRange>;

/** Larger chunks need fewer requests, but include more values that nobody reads. */
const chunkBytes = 2 ** 20;

/** @param directory has all other files of the store @param valueFiles by their names in the store */
export async function openWithRemoteValues(
  directory: string,
  valueFiles: ReadonlyMap<string, ReadRange>,
  memoryBudget: number,
): Promise<StorageEngine> {
  await inParallel([...valueFiles.keys()], (name) => writeFile(join(directory, name), ''));
  const fileSystem = new RemoteFileSystem(directory, valueFiles);
  const ports = { fileSystem, codec: new ZstdCodec(), jobs: inlineJobs, clock: systemClock };
  const manifest = openManifestFile(directory);
  const store = await StorageEngine.open({ ...ports, manifest }, { readOnly: true, memoryBudget });
  for (const file of fileSystem.remoteFiles) file.readsChunks = true;
  try {
    // The restore reads this record synchronously, so its chunk must be local.
    await store.get(systemKey('topology'));
  } catch (error) {
    // If it is corrupt, the restore takes the topology from another store.
    if (error instanceof StorageError) return store;
    await store.close();
    throw error;
  }
  return store;
}

class RemoteFileSystem extends NodeFileSystem {
  readonly remoteFiles: RemoteFile[] = [];
  readonly #directory: string;
  readonly #valueFiles: ReadonlyMap<string, ReadRange>;

  constructor(directory: string, valueFiles: ReadonlyMap<string, ReadRange>) {
    super(directory);
    this.#directory = directory;
    this.#valueFiles = valueFiles;
  }

  override async open(path: string, mode: OpenMode): Promise<StorageFile> {
    const local = await super.open(path, mode);
    const readRange = this.#valueFiles.get(path);
    if (readRange === undefined) return local;
    const file = new RemoteFile(local, join(this.#directory, path), readRange);
    this.remoteFiles.push(file);
    return file;
  }
}

/** Caches the downloaded chunks in a sparse local file. */
class RemoteFile implements StorageFile {
  readonly path: string;
  /** False while the store opens: it then reads only the header and the footer of every file. */
  readsChunks = false;
  readonly #cache: StorageFile;
  readonly #cachePath: string;
  readonly #readRange: ReadRange;
  /** By the index of the chunk. */
  readonly #downloads = new Map<number, Promise<void> | 'complete'>();
  #size: number | undefined;

  constructor(cache: StorageFile, cachePath: string, readRange: ReadRange) {
    this.path = cache.path;
    this.#cache = cache;
    this.#cachePath = cachePath;
    this.#readRange = readRange;
  }

  async size(): Promise<number> {
    return (this.#size ??= (await this.#readRange(0, 1)).fileBytes);
  }

  async read(position: number, length: number, memory?: Uint8Array): Promise<Uint8Array> {
    if (!this.readsChunks) {
      const { bytes, fileBytes } = await this.#readRange(position, length);
      this.#size = fileBytes;
      memory?.set(bytes);
      return memory?.subarray(0, bytes.length) ?? bytes;
    }
    for (const chunk of chunksOf(position, length)) {
      if (!this.#downloads.has(chunk)) this.#downloads.set(chunk, this.#download(chunk));
      await this.#downloads.get(chunk);
    }
    return this.#cache.readSync(position, length, memory);
  }

  readSync(position: number, length: number, memory?: Uint8Array): Uint8Array {
    const isLocal = chunksOf(position, length).every((chunk) => this.#downloads.get(chunk) === 'complete');
    if (!isLocal) throw new StorageError('IO_ERROR', `offset ${position} of ${this.path} is not downloaded`);
    return this.#cache.readSync(position, length, memory);
  }

  readonly write = refuseWrite;
  readonly truncate = refuseWrite;
  readonly sync = refuseWrite;

  close(): Promise<void> {
    return this.#cache.close();
  }

  async #download(chunk: number): Promise<void> {
    const start = chunk * chunkBytes;
    const { bytes } = await this.#readRange(start, chunkBytes);
    await pipeline([bytes], createWriteStream(this.#cachePath, { flags: 'r+', start }));
    this.#downloads.set(chunk, 'complete');
  }
}

function chunksOf(position: number, length: number): number[] {
  const first = Math.floor(position / chunkBytes);
  const end = Math.ceil((position + length) / chunkBytes);
  return Array.from({ length: end - first }, (_, index) => first + index);
}

function refuseWrite(): Promise<void> {
  return Promise.reject(new StorageError('IO_ERROR', 'the files of a backup are read-only'));
}
