/**
 * Removes the files that the manifest no longer lists. A run file that stays on disk for a reader gets an empty marker
 * file. Otherwise a repair could take it for live after its tombstones are gone, and bring deleted keys back.
 */

import { obsoleteMarkerName, runFileName, valueFileName } from '../io/file-names.ts';
import { withFile } from '../io/with-file.ts';
import type { FileSystem } from '../ports/file-system.ts';
import { SortedRun } from '../sorted-run/sorted-run.ts';
import type { ValueFile } from '../value-file/value-file.ts';

/** Removes and marks files one at a time, in the order of the calls. If a removal fails, the next open removes the file. */
export class ObsoleteFiles {
  readonly #fileSystem: FileSystem;
  /** The numbers of the run files that have a marker. */
  readonly #marked: Set<number> = new Set();
  /** The run files that still need a marker. A full disk may refuse the marker, so each later call tries again. */
  readonly #unmarked: Set<number> = new Set();
  #done: Promise<void> = Promise.resolve();

  constructor(fileSystem: FileSystem) {
    this.#fileSystem = fileSystem;
  }

  /** Resolves when the work of all earlier calls has ended. Never rejects. */
  get done(): Promise<void> {
    return this.#done;
  }

  /** Queues a marker for each file. The marker is written only if a reader still holds the file by then. */
  markIfHeld(files: readonly SortedRun[], isHeld: (file: SortedRun) => boolean): void {
    this.#enqueue(() => {
      for (const file of files.filter(isHeld)) this.#unmarked.add(file.description.number);
    });
  }

  remove(file: SortedRun | ValueFile): void {
    this.#enqueue(async () => {
      if (file instanceof SortedRun) return this.#removeRun(file);
      await file.close();
      await this.#fileSystem.remove(valueFileName(file.description.number));
    });
  }

  async #removeRun(file: SortedRun): Promise<void> {
    const { number } = file.description;
    try {
      await file.close();
      await this.#fileSystem.remove(runFileName(number));
    } catch {
      if (!this.#marked.has(number)) this.#unmarked.add(number);
      return;
    }
    this.#unmarked.delete(number);
    if (!this.#marked.delete(number)) return;
    // Make the removal durable before the marker is removed. Otherwise a crash could bring the run file back without its marker.
    await this.#fileSystem.syncDirectory('');
    await this.#fileSystem.remove(obsoleteMarkerName(number));
  }

  async #mark(): Promise<void> {
    if (this.#unmarked.size === 0) return;
    for (const number of this.#unmarked) {
      if (!this.#marked.has(number)) {
        await withFile(this.#fileSystem, obsoleteMarkerName(number), 'create', () => Promise.resolve());
      }
      this.#marked.add(number);
    }
    await this.#fileSystem.syncDirectory('');
    this.#unmarked.clear();
  }

  #enqueue(work: () => Promise<void> | void): void {
    const ignore = (): void => undefined;
    this.#done = this.#done
      .then(work)
      .catch(ignore)
      .then(() => this.#mark())
      .catch(ignore);
  }
}
