/** Wraps a file system so that asynchronous reads wait until the test releases them. Also records reads of closed files. */

import { StorageError, type FileSystem } from '../core/index.ts';
import { wrapFileSystem } from './wrapped-file-system.ts';

interface HeldRead {
  readonly resume: () => void;
  readonly fail: (error: StorageError) => void;
}

export class HeldReads {
  /** The files that were closed during a read. `readsOfClosed` lists the files that were read after their close. */
  readonly closedUnderRead: string[] = [];
  readonly readsOfClosed: string[] = [];
  #holding = false;
  #waiting: HeldRead[] = [];

  /** From now on, reads wait. */
  hold(): void {
    this.#holding = true;
  }

  /** Stops holding new reads. Reads that are already held keep waiting. */
  pass(): void {
    this.#holding = false;
  }

  /** Releases the held reads, and keeps holding new ones. */
  releaseHeld(): void {
    for (const { resume } of this.#waiting.splice(0)) resume();
  }

  /** Releases the held reads, and stops holding new ones. */
  release(): void {
    this.#holding = false;
    this.releaseHeld();
  }

  /** Fails the held reads with `IO_ERROR`. */
  failHeld(): void {
    for (const { fail } of this.#waiting.splice(0)) fail(new StorageError('IO_ERROR', 'reading: EIO'));
  }

  get held(): number {
    return this.#waiting.length;
  }

  wrap(fileSystem: FileSystem): FileSystem {
    return wrapFileSystem(fileSystem, (file) => {
      let reading = 0;
      let closed = false;
      return {
        read: async (position, length, memory) => {
          if (closed) this.readsOfClosed.push(file.path);
          reading++;
          try {
            if (this.#holding) await new Promise<void>((resume, fail) => this.#waiting.push({ resume, fail }));
            return await file.read(position, length, memory);
          } finally {
            reading--;
          }
        },
        close: async () => {
          closed = true;
          if (reading > 0) this.closedUnderRead.push(file.path);
          await file.close();
        },
      };
    });
  }
}
