/**
 * Writes the end of a segment again, as it was read, so that it is certainly on the disk.
 *
 * If the operating system fails to write pages to the disk, it may keep them in memory as if they were written. The pages can
 * then be read, and the next sync succeeds without writing them. So bytes that an earlier process wrote may not be on the disk
 * although they can be read. Here the same bytes are written to the same place. A crash meanwhile leaves them as they were, or
 * leaves the last group incomplete. Nobody was told that this group is durable.
 */

import { FRAME_HEADER_BYTES } from '../commit-log/frame.ts';
import type { Frame } from '../commit-log/segment-reader.ts';
import { FILE_HEADER_BYTES } from '../io/file-header.ts';
import type { StorageFile } from '../ports/file-system.ts';

/** Bytes of a file that lie one behind the other in memory too. */
interface Piece {
  readonly position: number;
  readonly memory: Uint8Array;
  readonly start: number;
  readonly end: number;
}

export class UnprovenEnd {
  readonly #syncedEachGroup: boolean;
  #pieces: Piece[];

  /**
   * `syncedEachGroup`: each group was synced before the next one was written, so only the last one has to be written again;
   * otherwise all have to. `header`: the bytes in front of the first frame. They were synced before there was a frame.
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
