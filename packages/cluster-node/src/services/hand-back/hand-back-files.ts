/** The two files that a hand-back writes into the folder of the removed member. See docs/formats/rejoin.md. */
import { type FileSystem, replaceFile, type StorageFile, withFile } from '@kv/lsm-storage/core';
import { decodeDataKey, encodeDataKey } from '@kv/wire';
import type { RecordKey } from '../../base/range.ts';

export interface HandBackResult {
  /** The keys that were sent to owners which lacked them. */
  readonly merged: number;
  /** The keyspaces with keys that the cluster no longer accepts. */
  readonly unmerged: readonly UnmergedKeyspace[];
  /** The first damage, if a part of the folder could not be read. */
  readonly unreadable?: string | undefined;
}

export interface UnmergedKeyspace {
  readonly id: number;
  readonly name: string;
  readonly conflict: 'last-write-wins' | 'siblings';
  readonly keys: number;
}

const resultFile = 'hand-back.json';
const listFile = 'unmerged-keys';
const lengthBytes = 2;
/** It must exceed the longest entry of the list. */
const readBytes = 64 * 1024;

/** Returns undefined if no hand-back of the folder has ended, or if the file is damaged. */
export async function readResult(folder: FileSystem): Promise<HandBackResult | undefined> {
  if (!(await folder.exists(resultFile))) return undefined;
  const bytes = await withFile(folder, resultFile, 'read', async (file) => file.read(0, await file.size()));
  try {
    const result = JSON.parse(new TextDecoder().decode(bytes)) as HandBackResult;
    const counts = [result.merged, ...result.unmerged.map(({ keys }) => keys)];
    return counts.every((count) => Number.isSafeInteger(count) && count >= 0) ? result : undefined;
  } catch {
    return undefined;
  }
}

/** Call it after {@link UnmergedList.finish}. */
export function writeResult(folder: FileSystem, result: HandBackResult): Promise<void> {
  return replaceFile(folder, resultFile, new TextEncoder().encode(`${JSON.stringify(result, null, 2)}\n`));
}

export async function removeResult(folder: FileSystem): Promise<void> {
  await folder.remove(resultFile);
  await folder.syncDirectory('');
}

/** Writes the list of unmerged keys as they are found, because it may not fit into memory. A failed call can be repeated. */
export class UnmergedList {
  readonly #folder: FileSystem;
  #file: StorageFile | undefined;
  #size = 0;

  constructor(folder: FileSystem) {
    this.#folder = folder;
  }

  /** @param keys with their buckets */
  async append(keys: readonly RecordKey[]): Promise<void> {
    if (keys.length === 0) return;
    const chunks = keys.flatMap(({ partition, keyspaceId, key }) => {
      const storageKey = encodeDataKey(partition, keyspaceId, key);
      return [Uint8Array.of(storageKey.length >>> 8, storageKey.length & 0xff), storageKey];
    });
    // An interrupted hand-back may have left its list.
    this.#file ??= await this.#folder.open(listFile, (await this.#folder.exists(listFile)) ? 'modify' : 'create');
    await this.#file.write(this.#size, chunks);
    this.#size += chunks.reduce((sum, { length }) => sum + length, 0);
  }

  async finish(): Promise<void> {
    if (this.#file === undefined) return;
    await this.#file.truncate(this.#size);
    await this.#file.sync();
    await this.#folder.syncDirectory('');
  }

  async close(): Promise<void> {
    await this.#file?.close();
  }
}

/** Yields the unmerged keys of one keyspace of the result. */
export async function* unmergedKeys(folder: FileSystem, keyspaceId: number): AsyncGenerator<Uint8Array> {
  const file = await folder.open(listFile, 'read');
  try {
    for (let position = 0, used = 1; used > 0; position += used) {
      const bytes = await file.read(position, readBytes);
      for (used = 0; used + lengthBytes <= bytes.length; ) {
        const end = used + lengthBytes + (bytes[used] ?? 0) * 256 + (bytes[used + 1] ?? 0);
        if (end > bytes.length) break;
        const listed = decodeDataKey(bytes.subarray(used + lengthBytes, end));
        if (listed.keyspaceId === keyspaceId) yield listed.key;
        used = end;
      }
    }
  } finally {
    await file.close();
  }
}
