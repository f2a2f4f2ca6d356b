/**
 * Reads one segment of the commit log and reports how it ends.
 *
 * A group is written only after the previous one was synced. So a valid frame anywhere after broken bytes proves that
 * they were once durable, which makes them corruption. Without such a frame they are the torn tail of a write that a
 * crash interrupted. If groups were not synced one by one, a later frame proves nothing.
 */

import { CorruptionError } from '../base/errors.ts';
import { checkFileHeader, FILE_HEADER_BYTES } from '../io/file-header.ts';
import { segmentFileName } from '../io/file-names.ts';
import type { SlabPool } from '../memtable/slab-pool.ts';
import type { StorageFile } from '../ports/file-system.ts';
import { bodyIsIntact, decodeFrameHeader, FRAME_HEADER_BYTES, type FrameHeader } from './frame.ts';
import { originOf } from './segment-file.ts';

/** An intact frame; the entries lie in `bytes` from `start` to `end`. */
export interface Frame {
  readonly header: FrameHeader;
  readonly position: number;
  /** A buffer that is not overwritten; consecutive frames share it. With a pool, it is a whole slab of that pool. */
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/**
 * - `complete`: all frames are valid, and end with a seal, with preallocated zeros, or with the file. `bytes` is the
 *   end of the last frame.
 * - `broken`: no frame can be read at `position`, and only zeros follow `bytes`. `laterFrame` is the offset of a valid
 *   frame after `position`. It is not searched for unless each group was synced.
 */
export type SegmentEnd =
  | { readonly kind: 'complete'; readonly sealed: boolean; readonly bytes: number }
  | {
      readonly kind: 'broken';
      readonly position: number;
      readonly bytes: number;
      readonly what: string;
      readonly laterFrame: number | undefined;
    };

export type ReadableFile = Pick<StorageFile, 'size' | 'read'>;

/** Bytes read at a time, unless the pool has larger slabs. */
export const CHUNK_BYTES: number = 1024 * 1024;

/**
 * Calls `visit` for each valid frame in order, and stops if it throws. Read buffers come from `pool`; a buffer that no
 * frame refers to is not returned to it.
 */
export async function readSegment(
  file: ReadableFile,
  segment: number,
  visit: (frame: Frame) => void,
  pool?: SlabPool,
): Promise<SegmentEnd> {
  return new SegmentReader(file, segment, await file.size(), pool).read(visit);
}

class SegmentReader {
  readonly #file: ReadableFile;
  readonly #segment: number;
  readonly #bytes: number;
  readonly #pool: SlabPool | undefined;
  /** The read buffer. Its first `#chunkBytes` are valid. */
  #chunk: Uint8Array = new Uint8Array(0);
  #chunkBytes = 0;
  #chunkStart = 0;
  #unsynced = false;

  constructor(file: ReadableFile, segment: number, bytes: number, pool: SlabPool | undefined) {
    this.#file = file;
    this.#segment = segment;
    this.#bytes = bytes;
    this.#pool = pool;
  }

  async read(visit: (frame: Frame) => void): Promise<SegmentEnd> {
    const fault = await this.#findHeaderFault();
    if (fault !== undefined) return this.#broken(0, this.#bytes, fault);
    for (let position = FILE_HEADER_BYTES; position < this.#bytes;) {
      const read = await this.#readFrame(position);
      if (typeof read === 'string') {
        const written = await this.#writtenEnd(position);
        if (written === position) return { kind: 'complete', sealed: false, bytes: position };
        return this.#broken(position, written, read);
      }
      visit(read);
      position += FRAME_HEADER_BYTES + read.header.bodyLength;
      if (read.header.kind === 'seal') return { kind: 'complete', sealed: true, bytes: position };
    }
    return { kind: 'complete', sealed: false, bytes: this.#bytes };
  }

  async #findHeaderFault(): Promise<string | undefined> {
    const start = await this.#chunkWith(0, FILE_HEADER_BYTES);
    const header = this.#chunk.subarray(start, start + FILE_HEADER_BYTES);
    try {
      checkFileHeader(header, 'kv-log', this.#segment, segmentFileName(this.#segment));
      this.#unsynced = !originOf(header).syncsEachGroup;
      return undefined;
    } catch (error) {
      if (error instanceof CorruptionError) return error.what;
      throw error;
    }
  }

  /** Returns the frame at a position, or a description of the fault. */
  async #readFrame(position: number): Promise<Frame | string> {
    const headerStart = await this.#chunkWith(position, FRAME_HEADER_BYTES);
    const header = decodeFrameHeader(this.#chunk, headerStart, this.#segment, position);
    if (header === undefined) return 'no valid frame header';
    const frameStart = await this.#chunkWith(position, FRAME_HEADER_BYTES + header.bodyLength);
    const start = frameStart + FRAME_HEADER_BYTES;
    const end = start + header.bodyLength;
    if (!bodyIsIntact(header, this.#chunk.subarray(start, end), this.#segment, position)) {
      return 'the body of a frame does not match its checksum';
    }
    return { header, position, bytes: this.#chunk, start, end };
  }

  /** Loads these bytes into the chunk, up to the end of the file. Returns their offset in the chunk. */
  async #chunkWith(position: number, length: number): Promise<number> {
    const end = Math.min(position + length, this.#bytes);
    if (position < this.#chunkStart || end > this.#chunkStart + this.#chunkBytes)
      await this.#readChunk(position, length);
    return position - this.#chunkStart;
  }

  async #readChunk(position: number, length: number): Promise<void> {
    // Read the next header together with a long frame. Otherwise a whole chunk would be read for that header, and then read again.
    const wanted = Math.max(length + FRAME_HEADER_BYTES, CHUNK_BYTES, this.#pool?.slabBytes ?? 0);
    const bytes = Math.min(wanted, this.#bytes - position);
    const memory = this.#pool?.take(bytes);
    const read = await this.#file.read(position, bytes, memory);
    this.#chunk = memory ?? read;
    this.#chunkBytes = read.length;
    this.#chunkStart = position;
  }

  /** Returns the offset of the trailing zeros, or `position` if only zeros follow it. */
  async #writtenEnd(position: number): Promise<number> {
    for (let end = this.#bytes; end > position; end -= CHUNK_BYTES) {
      const start = Math.max(position, end - CHUNK_BYTES);
      const part = await this.#file.read(start, end - start);
      const written = lengthWithoutZeros(part);
      if (written > 0) return start + written;
    }
    return position;
  }

  async #broken(position: number, written: number, what: string): Promise<SegmentEnd> {
    const laterFrame = this.#unsynced ? undefined : await this.#findFrameAfter(position, written);
    return { kind: 'broken', position, bytes: written, what, laterFrame };
  }

  /** Finds the first valid frame between `broken` and `written`. */
  async #findFrameAfter(broken: number, written: number): Promise<number | undefined> {
    const step = 64 * 1024;
    for (let start = broken + 1; start < written; start += step) {
      const part = await this.#file.read(start, step + FRAME_HEADER_BYTES - 1);
      for (let i = 0; i < step && i + FRAME_HEADER_BYTES <= part.length; i++) {
        const header = decodeFrameHeader(part, i, this.#segment, start + i);
        if (header === undefined) continue;
        const body = await this.#file.read(start + i + FRAME_HEADER_BYTES, header.bodyLength);
        if (bodyIsIntact(header, body, this.#segment, start + i)) return start + i;
      }
    }
    return undefined;
  }
}

/**
 * Returns the length without the trailing zeros. A preallocated segment ends with megabytes of zeros, so four bytes are tested at a time.
 */
function lengthWithoutZeros(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let { length } = bytes;
  while (length >= 4 && view.getInt32(length - 4, true) === 0) length -= 4;
  while (length > 0 && bytes[length - 1] === 0) length--;
  return length;
}
