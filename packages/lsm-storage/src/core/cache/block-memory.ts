/**
 * Recycles the memory of evicted blocks. Readers never see this memory, so it need not wait for the garbage collector.
 * Without recycling, allocation and collection take a third of the time of a cache miss.
 */

/** There are sixteen size classes for each power of two, so at most a sixteenth is wasted. */
const SIZE_BITS = 4;
const MIN_BYTES = 512;
const MAX_BYTES = 64 * 1024;

/**
 * The maximum size of one allocation. Blocks share such pieces, because V8 collects garbage more often if it has many
 * objects.
 */
const PIECE_BYTES = 64 * 1024;
/**
 * The spare memory has room for this many pieces. Cached blocks fall into about thirty size classes. Each class has one
 * partly used piece, and a piece stays while any of its blocks is in use.
 */
const PIECES_KEPT = 32;

/** The free list of one size class. */
interface Spare {
  readonly size: number;
  readonly blocks: Uint8Array[];
  /** The value of `#taken` at the last allocation from this size class. It identifies the least recently used class. */
  takenAt: number;
}

export class BlockMemory {
  readonly #spares: Map<number, Spare> = new Map();
  readonly #maxSpareBytes: number;
  readonly #unusedBytes: () => number;
  readonly #pieceBytes: number;
  #spareBytes = 0;
  #taken = 0;

  /**
   * Keeps `maxSpareBytes` of free memory, preferring recently used size classes, plus the `unusedBytes` of the cache.
   * A compaction removes many blocks at once. Dropping those would free nothing, because their pieces are still in use.
   */
  constructor(maxSpareBytes: number, unusedBytes: () => number = () => 0) {
    this.#maxSpareBytes = maxSpareBytes;
    this.#unusedBytes = unusedBytes;
    this.#pieceBytes = Math.min(PIECE_BYTES, maxSpareBytes / PIECES_KEPT);
  }

  /** Returns at least `length` bytes, without clearing them. */
  take(length: number): Uint8Array {
    if (length > MAX_BYTES) return new Uint8Array(length);
    const size = sizeFor(length);
    const spare = this.#spareOf(size);
    spare.takenAt = ++this.#taken;
    if (spare.blocks.length === 0) {
      if (this.#spareBytes > this.#limit()) this.#freeOlderThan(spare);
      this.#cutPiece(spare);
    }
    this.#spareBytes -= size;
    return spare.blocks.pop() as Uint8Array;
  }

  /** Returns memory from {@link BlockMemory.take} to the pool. The caller must not use it afterwards. */
  give(memory: Uint8Array): void {
    const size = memory.length;
    if (size > MAX_BYTES) return;
    const spare = this.#spareOf(size);
    const maxBytes = this.#limit();
    if (this.#spareBytes + size > maxBytes) this.#freeOlderThan(spare);
    if (this.#spareBytes + size > maxBytes) return;
    spare.blocks.push(memory);
    this.#spareBytes += size;
  }

  /** Leaves all free memory to the garbage collector. */
  clear(): void {
    this.#spares.clear();
    this.#spareBytes = 0;
  }

  #limit(): number {
    return this.#maxSpareBytes + this.#unusedBytes();
  }

  /** Drops the free blocks of the least recently used size class, unless no class with free blocks was used earlier than `spare`. */
  #freeOlderThan(spare: Spare): void {
    let oldest = spare;
    for (const other of this.#spares.values()) {
      if (other.blocks.length > 0 && other.takenAt < oldest.takenAt) oldest = other;
    }
    if (oldest === spare) return;
    this.#spareBytes -= oldest.size * oldest.blocks.length;
    oldest.blocks.length = 0;
  }

  #spareOf(size: number): Spare {
    const known = this.#spares.get(size);
    if (known !== undefined) return known;
    const spare = { size, blocks: [], takenAt: 0 };
    this.#spares.set(size, spare);
    return spare;
  }

  #cutPiece({ size, blocks }: Spare): void {
    const count = Math.max(1, Math.floor(this.#pieceBytes / size));
    const piece = new Uint8Array(count * size);
    for (let i = count - 1; i >= 0; i--) blocks.push(piece.subarray(i * size, (i + 1) * size));
    this.#spareBytes += count * size;
  }
}

function sizeFor(length: number): number {
  const min = Math.max(length, MIN_BYTES);
  const step = 2 ** (31 - Math.clz32(min - 1) - SIZE_BITS);
  return Math.ceil(min / step) * step;
}
