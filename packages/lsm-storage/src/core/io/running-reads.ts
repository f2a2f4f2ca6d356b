/**
 * Lets lookups of the same block share one read of the disk. Otherwise each lookup of a popular key would read its block, until the first
 * one has cached it. The files never change, so a read may be joined at any time.
 */

import { copyBytes } from '../base/bytes.ts';
import type { StorageFile } from '../ports/file-system.ts';

interface Joiner {
  readonly memory: Uint8Array | undefined;
  readonly resolve: (bytes: Uint8Array) => void;
  readonly reject: (error: unknown) => void;
}

interface RunningRead {
  readonly file: StorageFile;
  readonly position: number;
  readonly length: number;
  readonly joiners: Joiner[];
}

export class RunningReads {
  /** The reads in flight. A linear search is enough, because the read queue limits their number. */
  readonly #reads: RunningRead[] = [];

  /**
   * Joins a running read of the same bytes, and resolves to a copy of its result. Returns `undefined` if there is no
   * such read.
   */
  join(file: StorageFile, position: number, length: number, memory?: Uint8Array): Promise<Uint8Array> | undefined {
    const read = this.#reads.find((each) => each.position === position && each.file === file && each.length === length);
    return read && new Promise((resolve, reject) => read.joiners.push({ memory, resolve, reject }));
  }

  async read(file: StorageFile, position: number, length: number, memory?: Uint8Array): Promise<Uint8Array> {
    const read: RunningRead = { file, position, length, joiners: [] };
    this.#reads.push(read);
    try {
      const bytes = await file.read(position, length, memory);
      // Copy the bytes for the other readers before returning, because the caller may then overwrite its buffer.
      for (const joiner of read.joiners) joiner.resolve(copyInto(joiner.memory, bytes));
      return bytes;
    } catch (error) {
      for (const { reject } of read.joiners) reject(error);
      throw error;
    } finally {
      this.#reads.splice(this.#reads.indexOf(read), 1);
    }
  }
}

function copyInto(memory: Uint8Array | undefined, bytes: Uint8Array): Uint8Array {
  if (memory === undefined) return copyBytes(bytes);
  memory.set(bytes);
  return memory.subarray(0, bytes.length);
}
