/** A pool of slabs for memtables. Reusing them keeps the memory of a loaded store steady and creates no garbage. */

const MIB = 1024 * 1024;

export class SlabPool {
  /** The size of every slab, except those allocated for one large entry. */
  readonly slabBytes: number;
  readonly #maxSpare: number;
  readonly #spare: Uint8Array[] = [];

  /** Keeps at most `spareBytes` for reuse. */
  constructor(slabBytes: number, spareBytes: number) {
    this.slabBytes = slabBytes;
    this.#maxSpare = Math.floor(spareBytes / slabBytes);
  }

  /** Sizes slabs at an eighth of a memtable, from 4 KiB to 1 MiB, and keeps enough of them for one memtable. */
  static forMemtables(memtableBytes: number): SlabPool {
    return new SlabPool(Math.min(MIB, Math.max(4096, Math.floor(memtableBytes / 8))), memtableBytes);
  }

  /** Returns a slab of at least this size, without clearing it. */
  take(bytes: number): Uint8Array {
    if (bytes > this.slabBytes) return new Uint8Array(bytes);
    return this.#spare.pop() ?? new Uint8Array(this.slabBytes);
  }

  /** Returns a slab to the pool. The caller must not use it afterwards. */
  give(slab: Uint8Array): void {
    if (slab.length === this.slabBytes && this.#spare.length < this.#maxSpare) this.#spare.push(slab);
  }
}
