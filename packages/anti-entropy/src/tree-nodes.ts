/**
 * Stores the hashes of a tree's nodes. A small tree lists only its leaves that are not zero, and computes the other
 * nodes from them. Once a quarter of the leaves are in use, or 1024 of them, it stores every node.
 */
import type { Digest } from './digest.ts';

export const fanOut = 16;
export const bitsPerLevel = 4;
export const maxLevels = 5;

/** Nodes of one level: 16^level. */
export function nodesOf(level: number): number {
  return 1 << (bitsPerLevel * level);
}

/** The number of nodes above each level. Precomputed, because every write needs them. */
const firstNodes = Array.from({ length: maxLevels + 2 }, (_, level) => (nodesOf(level) - 1) / (fanOut - 1));

/** A listed leaf takes three integers: its number and the two lanes of its hash. */
const rowLength = 3;
/** A new leaf shifts the rows behind it, and a comparison reads all rows. */
const maxListedLeaves = 1024;
const noRows = new Int32Array(0);

export class TreeNodes {
  readonly #levels: number;
  /** The listed leaves, ascending, in the first `#used` integers. */
  #rows = noRows;
  #used = 0;
  /** The root while the leaves are listed. A scan reads the roots of many trees. */
  #rootHigh = 0;
  #rootLow = 0;
  /** The two lanes of each node, level by level. Undefined while the leaves are listed. */
  #lanes: Int32Array | undefined;

  constructor(levels: number) {
    this.#levels = levels;
  }

  /** The memory that the hashes take. */
  get bytes(): number {
    return (this.#lanes ?? this.#rows).byteLength;
  }

  hashOf(level: number, node: number): Digest {
    const lanes = this.#lanes;
    if (lanes !== undefined) {
      const at = 2 * ((firstNodes[level] as number) + node);
      return { high: lanes[at] as number, low: lanes[at + 1] as number };
    }
    if (level === 0) return { high: this.#rootHigh, low: this.#rootLow };
    const rows = this.#rows;
    const shift = bitsPerLevel * (this.#levels - level);
    let [high, low] = [0, 0];
    for (
      let at = this.#seek(node << shift);
      at < this.#used && (rows[at] as number) >>> shift === node;
      at += rowLength
    ) {
      high ^= rows[at + 1] as number;
      low ^= rows[at + 2] as number;
    }
    return { high, low };
  }

  /** Combines a hash with that of a leaf and of all nodes above it, by exclusive or. */
  toggle(leaf: number, high: number, low: number): void {
    const lanes = this.#lanes;
    if (lanes === undefined) return this.#toggleListed(leaf, high, low);
    for (let level = this.#levels, node = leaf; level >= 0; level -= 1, node >>>= bitsPerLevel) {
      const at = 2 * ((firstNodes[level] as number) + node);
      lanes[at] = (lanes[at] as number) ^ high;
      lanes[at + 1] = (lanes[at + 1] as number) ^ low;
    }
  }

  /** Visits the leaves that are not zero, ascending. */
  forEachLeaf(visit: (leaf: number, high: number, low: number) => void): void {
    const rows = this.#rows;
    for (let at = 0; at < this.#used; at += rowLength) {
      visit(rows[at] as number, rows[at + 1] as number, rows[at + 2] as number);
    }
    const leaves = this.#lanes?.subarray(2 * (firstNodes[this.#levels] as number)) ?? noRows;
    for (let at = 0; at < leaves.length; at += 2) {
      if (leaves[at] !== 0 || leaves[at + 1] !== 0) visit(at / 2, leaves[at] as number, leaves[at + 1] as number);
    }
  }

  #toggleListed(leaf: number, high: number, low: number): void {
    const at = this.#seek(leaf);
    if (at === this.#used || this.#rows[at] !== leaf) {
      if (this.#used === rowLength * Math.min(maxListedLeaves, nodesOf(this.#levels) / 4)) {
        this.#storeEveryNode();
        return this.toggle(leaf, high, low);
      }
      this.#insert(at, leaf);
    }
    this.#rootHigh ^= high;
    this.#rootLow ^= low;
    const rows = this.#rows;
    rows[at + 1] = (rows[at + 1] as number) ^ high;
    rows[at + 2] = (rows[at + 2] as number) ^ low;
    if (rows[at + 1] !== 0 || rows[at + 2] !== 0) return;
    rows.copyWithin(at, at + rowLength, this.#used);
    this.#used -= rowLength;
  }

  /** Returns the index of the first row whose leaf is not below this one. */
  #seek(leaf: number): number {
    const rows = this.#rows;
    let below = 0;
    for (let above = this.#used / rowLength; below < above;) {
      const middle = (below + above) >>> 1;
      if ((rows[middle * rowLength] as number) < leaf) below = middle + 1;
      else above = middle;
    }
    return below * rowLength;
  }

  #insert(at: number, leaf: number): void {
    if (this.#used === this.#rows.length) {
      const longer = new Int32Array(Math.max(4 * rowLength, 2 * this.#used));
      longer.set(this.#rows);
      this.#rows = longer;
    }
    this.#rows.copyWithin(at + rowLength, at, this.#used);
    this.#rows.set([leaf, 0, 0], at);
    this.#used += rowLength;
  }

  #storeEveryNode(): void {
    const rows = this.#rows.subarray(0, this.#used);
    this.#rows = noRows;
    this.#used = 0;
    this.#lanes = new Int32Array(2 * (firstNodes[this.#levels + 1] as number));
    for (let at = 0; at < rows.length; at += rowLength) {
      this.toggle(rows[at] as number, rows[at + 1] as number, rows[at + 2] as number);
    }
  }
}
