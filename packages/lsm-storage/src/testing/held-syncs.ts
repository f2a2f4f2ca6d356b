/** Wraps a file system so that syncs of files with one extension wait until the test releases them. */

import type { FileSystem } from '../core/index.ts';
import { wrapFileSystem } from './wrapped-file-system.ts';

export class HeldSyncs {
  readonly #extension: string;
  #holding = false;
  #waiting: (() => void)[] = [];

  constructor(extension: string = '.log') {
    this.#extension = extension;
  }

  /** From now on, syncs wait. */
  hold(): void {
    this.#holding = true;
  }

  /** Releases the held syncs, and stops holding new ones. */
  release(): void {
    this.#holding = false;
    for (const resume of this.#waiting.splice(0)) resume();
  }

  /** Releases only the newest held sync. */
  releaseNewest(): void {
    this.#waiting.pop()?.();
  }

  get held(): number {
    return this.#waiting.length;
  }

  wrap(fileSystem: FileSystem): FileSystem {
    return wrapFileSystem(fileSystem, (file) => ({
      sync: async () => {
        if (this.#holding && file.path.endsWith(this.#extension)) {
          await new Promise<void>((resume) => this.#waiting.push(resume));
        }
        await file.sync();
      },
    }));
  }
}
