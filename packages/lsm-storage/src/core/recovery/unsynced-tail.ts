/**
 * Rewrites the tail of a segment exactly as it was read, so that it is certainly on disk.
 *
 * After a failed write-back, the operating system may keep the pages in memory and mark them clean. They can then be
 * read, and the next sync succeeds without writing them. So readable bytes from an earlier process may not be on disk.
 * A crash during the rewrite leaves the bytes as they were, or tears the last group, which was never reported as
 * durable.
 */

import { FRAME_HEADER_BYTES } from '../commit-log/frame.ts';
import type { Frame } from '../commit-log/segment-reader.ts';
import { FILE_HEADER_BYTES } from '../io/file-header.ts';
import type { StorageFile } from '../ports/file-system.ts';

/** Bytes that are contiguous both in the file and in memory. */
interface Piece {
  readonly position: number;
  readonly memory: Uint8Array;
  readonly start: number;
  readonly end: number;
}

export class UnsyncedTail {
  readonly #syncedEachGroup: boolean;
  #pieces: Piece[];

  /**
   * With `syncedEachGroup`, only the last group must be rewritten; otherwise all must. `header` is the file header,
   * which was synced before the first frame was written.
   */
  constructor(header: Uint8Array, syncedEachGroup: boolean) {
    this.#syncedEachGroup = syncedEachGroup;
    this.#pieces = [{ position: 0, memory: header, start: 0, end: FILE_HEADER_BYTES }];
  }

  /** Adds the next frame. Its memory must not change before {@link writeAgain} is done. */
  add({ position, bytes: memory, start, end }: Frame): void {
    const piece = { position, memory, start: start - FRAME_HEADER_BYTES, end };
    const last = this.#pieces.at(-1);
    if (this.#syncedEachGroup) this.#pieces = [piece];
    else if (last?.memory === memory) this.#pieces.splice(-1, 1, { ...last, end });
    else this.#pieces.push(piece);
  }

  async writeAgain(file: StorageFile): Promise<void> {
    for (const { position, memory, start, end } of this.#pieces) {
      await file.write(position, [memory.subarray(start, end)]);
    }
    await file.sync();
  }
}
