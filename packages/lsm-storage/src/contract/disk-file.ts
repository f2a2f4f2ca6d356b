/**
 * One file of a disk that can lose power. It holds the visible bytes, the bytes as of the last sync, and the dirty
 * pages. A dirty page survives a power loss fully, partly or not at all.
 *
 * The file may be longer than its arrays, and the rest reads as zeros. So lengthening it costs no memory, as on a real
 * disk: the commit log does that by megabytes.
 */

import type { Random } from './random.ts';
import type { Survival } from './survival.ts';

const PAGE_BYTES = 4096;
const SECTOR_BYTES = 512;

export class DiskFile {
  #current: Uint8Array;
  #size: number;
  #durable: Uint8Array;
  #durableSize: number;
  readonly #dirtyPages: Set<number> = new Set();

  /** Creates a file whose bytes are durable. */
  constructor(bytes: Uint8Array = new Uint8Array(0)) {
    this.#current = new Uint8Array(bytes);
    this.#size = bytes.length;
    this.#durable = new Uint8Array(bytes);
    this.#durableSize = bytes.length;
  }

  get size(): number {
    return this.#size;
  }

  read(position: number, length: number): Uint8Array {
    const [start, end] = [Math.min(position, this.#size), Math.min(position + length, this.#size)];
    const bytes = new Uint8Array(end - start);
    bytes.set(this.#current.subarray(start, end));
    return bytes;
  }

  write(position: number, bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    const end = position + bytes.length;
    this.#current = grown(this.#current, end);
    // A hole between the old end and this write reads as zeros, and is dirty too.
    this.#markDirty(Math.min(position, this.#size), end);
    this.#current.set(bytes, position);
    this.#size = Math.max(this.#size, end);
  }

  truncate(size: number): void {
    this.#markDirty(Math.min(size, this.#size), Math.max(size, this.#size));
    this.#current.fill(0, size, this.#size);
    this.#size = size;
  }

  sync(): void {
    const stored = Math.min(this.#size, this.#current.length);
    this.#durable = grown(this.#durable, stored);
    this.#durable.fill(0, this.#size, Math.max(this.#size, this.#durableSize));
    for (const page of this.#dirtyPages) {
      const start = page * PAGE_BYTES;
      const end = Math.min(start + PAGE_BYTES, stored);
      if (start < end) this.#durable.set(this.#current.subarray(start, end), start);
    }
    this.#durableSize = this.#size;
    this.#dirtyPages.clear();
  }

  /** Marks the dirty pages clean without writing them, as Linux does after a failed sync. So later syncs skip these pages. */
  failWriteBack(): void {
    this.#dirtyPages.clear();
  }

  /** Returns a copy of the visible bytes. */
  contents(): Uint8Array {
    return this.read(0, this.#size);
  }

  /** Returns one possible state after a power loss now. */
  afterPowerLoss(random: Random): DiskFile {
    const size = this.#survivingSize(random);
    const bytes = new Uint8Array(size);
    bytes.set(this.#durable.subarray(0, Math.min(size, this.#durableSize)));
    for (const page of [...this.#dirtyPages].sort((left, right) => left - right)) {
      const start = page * PAGE_BYTES;
      const end = Math.min(start + survivingBytes(random), size, this.#size);
      if (start < end) bytes.set(this.#current.subarray(start, end), start);
    }
    return new DiskFile(bytes);
  }

  /** Like `afterPowerLoss`, but a {@link Survival} decides each page and the truncation. */
  surviving(survival: Survival): DiskFile {
    const pages = [...this.#dirtyPages].sort((left, right) => left - right).filter(() => survival.keeps());
    const shrinks = this.#size < this.#durableSize && survival.keeps();
    const last = pages.at(-1);
    const ends = pages.map((page) =>
      Math.min(this.#size, page * PAGE_BYTES + (page === last ? survival.lastPageBytes(PAGE_BYTES) : PAGE_BYTES)),
    );
    const bytes = new Uint8Array(shrinks ? this.#size : Math.max(this.#durableSize, ends.at(-1) ?? 0));
    bytes.set(this.#durable.subarray(0, Math.min(bytes.length, this.#durableSize)));
    for (const [i, page] of pages.entries()) {
      const start = page * PAGE_BYTES;
      if (start < (ends[i] as number)) bytes.set(this.#current.subarray(start, ends[i]), start);
    }
    return new DiskFile(bytes);
  }

  /**
   * Picks the old size, the new one, or any between: a file system may persist the length before or after the pages.
   */
  #survivingSize(random: Random): number {
    const min = Math.min(this.#size, this.#durableSize);
    const max = Math.max(this.#size, this.#durableSize);
    if (min === max) return min;
    const fate = random();
    if (fate < 0.25) return this.#durableSize;
    if (fate < 0.6) return this.#size;
    return min + Math.floor(random() * (max - min + 1));
  }

  #markDirty(start: number, end: number): void {
    for (let page = Math.floor(start / PAGE_BYTES); page * PAGE_BYTES < end; page++) this.#dirtyPages.add(page);
  }
}

/** Pads `bytes` with zeros to at least `length`. */
function grown(bytes: Uint8Array, length: number): Uint8Array {
  if (length <= bytes.length) return bytes;
  const larger = new Uint8Array(Math.max(length, 2 * bytes.length));
  larger.set(bytes);
  return larger;
}

/** Picks how many leading bytes of a dirty page reach the disk: all, none, or some sectors. */
function survivingBytes(random: Random): number {
  const fate = random();
  if (fate < 0.4) return PAGE_BYTES;
  if (fate < 0.7) return 0;
  return SECTOR_BYTES * Math.floor(random() * (PAGE_BYTES / SECTOR_BYTES));
}
