/**
 * Counts the garbage that range deletions have left in value files. It is collected more thoroughly than the garbage of
 * overwrites, but the manifest cannot tell them apart. So an empty marker file exists while the count is large, and an
 * opening that finds it counts all garbage.
 */

import { MIN_RECLAIMED_BYTES, SHORT_SHARE } from '../compaction/plan-reclaim.ts';
import { storeBytesOf } from '../compaction/working-space.ts';
import { DROPPED_FILE } from '../io/file-names.ts';
import { withFile } from '../io/with-file.ts';
import type { FileSystem } from '../ports/file-system.ts';
import type { Store } from '../store/store.ts';

export class DroppedValues {
  readonly #fileSystem: FileSystem;
  readonly #store: Store;
  #bytes: number;
  #isMarked: boolean;

  /** `isMarked` is true if the marker file exists. */
  constructor(fileSystem: FileSystem, store: Store, isMarked: boolean) {
    this.#fileSystem = fileSystem;
    this.#store = store;
    this.#isMarked = isMarked;
    this.#bytes = isMarked ? store.values.garbageBytes : 0;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Counts new garbage. Call it before the manifest edit that removes the entries of these values. Never fails. */
  async add(bytes: number): Promise<void> {
    this.#bytes += bytes;
    await this.#updateMarker();
  }

  /** Reduces the count after a compaction, by the bytes by which the value files have shrunk. Never fails. */
  async subtract(freedBytes: number): Promise<void> {
    if (this.#bytes > 0) this.#bytes = Math.min(this.#store.values.garbageBytes, Math.max(0, this.#bytes - freedBytes));
    await this.#updateMarker();
  }

  async #updateMarker(): Promise<void> {
    const isLarge = this.#bytes > MIN_RECLAIMED_BYTES && this.#bytes > SHORT_SHARE * storeBytesOf(this.#store);
    if (isLarge === this.#isMarked) return;
    try {
      if (isLarge) await withFile(this.#fileSystem, DROPPED_FILE, 'create', () => Promise.resolve());
      else await this.#fileSystem.remove(DROPPED_FILE);
      this.#isMarked = isLarge;
      await this.#fileSystem.syncDirectory('');
    } catch {
      // A full disk must not stop the compaction that frees it. No data depends on the marker.
    }
  }
}
