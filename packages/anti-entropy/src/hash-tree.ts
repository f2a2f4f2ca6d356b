/**
 * A hash tree (Merkle tree: Merkle 1987; Dynamo §4.7) over a set of keys with versions. Its shape is fixed: each node has 16
 * children, and a key's hash selects its leaf. So the trees of any two sets can be compared node by node.
 *
 *     level 0                 root
 *     level 1      0     1     …     15         the first 4 bits of the key's hash
 *     level 2    00…0f 10…1f   …   f0…ff        the first 8
 *     level 3   4096 leaves                     the first 12
 *
 * A node is the exclusive or of the digests of all entries below it. So a write changes one node of each level, in any
 * order, from the version that was there before and the one that is there now: there is nothing to rebuild and nothing
 * to mark. Trees of different depth agree on the levels that both have.
 */
import { type Digest, digestEntry, hashKey } from './digest.ts';
import { AntiEntropyError } from './errors.ts';
import { bitsPerLevel, maxLevels, nodesOf, TreeNodes } from './tree-nodes.ts';

/** The size of a node's hash. */
export const hashBytes = 8;
/** An encoded tree starts with its levels and its number of entries. */
const headBytes = 9;
const noDigest: Digest = { high: 0, low: 0 };

export interface HashTreeOptions {
  /**
   * Levels below the root, 1 to 5; default 3. A tree of l levels takes at most 8.5 × 16^l bytes, 35 kB with 3, and less while
   * it has few entries. One more level finds differences among sixteen times as many entries with the same precision.
   */
  readonly levels?: number;
}

export class HashTree {
  readonly levels: number;
  readonly #nodes: TreeNodes;
  #entries = 0;

  /** @throws AntiEntropyError INVALID_OPTION */
  constructor({ levels = 3 }: HashTreeOptions = {}) {
    if (!Number.isInteger(levels) || levels < 1 || levels > maxLevels) {
      throw new AntiEntropyError('INVALID_OPTION', `levels must be an integer from 1 to ${maxLevels}, got ${levels}`);
    }
    this.levels = levels;
    this.#nodes = new TreeNodes(levels);
  }

  /** The tree that {@link toBytes} wrote. @throws AntiEntropyError INVALID_OPTION for bytes that are no tree */
  static fromBytes(bytes: Uint8Array): HashTree {
    const malformed = () =>
      new AntiEntropyError('INVALID_OPTION', `these ${bytes.length} bytes are not a serialized hash tree`);
    if (bytes.length < headBytes) throw malformed();
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const tree = new HashTree({ levels: view.getUint8(0) });
    tree.#entries = Number(view.getBigInt64(1));
    const leaves = tree.#entries === 0 ? 0 : nodesOf(tree.levels);
    let at = headBytes + leaves / 8;
    for (let leaf = 0; leaf < leaves; leaf += 1) {
      if (((bytes[headBytes + (leaf >> 3)] ?? 0) & (1 << (leaf & 7))) === 0) continue;
      if (at + hashBytes > bytes.length) throw malformed();
      tree.#nodes.toggle(leaf, view.getInt32(at), view.getInt32(at + 4));
      at += hashBytes;
    }
    if (at !== bytes.length) throw malformed();
    return tree;
  }

  /**
   * `u8 levels · i64 entries`, and unless the tree is empty a bitmap of the leaves whose hashes are not zero, and these hashes. Integers
   * are big endian. The bytes have no checksum.
   */
  toBytes(): Uint8Array {
    const leaves = this.#entries === 0 ? 0 : nodesOf(this.levels);
    const bytes = new Uint8Array(headBytes + leaves / 8 + leaves * hashBytes);
    const view = new DataView(bytes.buffer);
    view.setUint8(0, this.levels);
    view.setBigInt64(1, BigInt(this.#entries));
    let at = headBytes + leaves / 8;
    if (leaves === 0) return bytes;
    this.#nodes.forEachLeaf((leaf, high, low) => {
      const inBitmap = headBytes + (leaf >> 3);
      view.setUint8(inBitmap, view.getUint8(inBitmap) | (1 << (leaf & 7)));
      view.setInt32(at, high);
      view.setInt32(at + 4, low);
      at += hashBytes;
    });
    return bytes.slice(0, at);
  }

  /** The hash of the whole tree. */
  get root(): Digest {
    return this.#nodes.hashOf(0, 0);
  }

  /** The memory that the hashes take. */
  get bytes(): number {
    return this.#nodes.bytes;
  }

  /** Entries that were added and not removed. */
  get entries(): number {
    return this.#entries;
  }

  /**
   * Replaces a key's version. `before` is `undefined` for a new key, and `after` for a removed one. `before` must be
   * exact: the tree stores no keys, so a wrong one corrupts the tree until it is rebuilt.
   */
  replace(key: Uint8Array, before: Uint8Array | undefined, after: Uint8Array | undefined): void {
    const keyHash = hashKey(key);
    this.replaceDigest(keyHash, before && digestEntry(keyHash, before), after && digestEntry(keyHash, after));
  }

  /** Like {@link replace}, for a caller that has the results of `hashKey` and `digestEntry` already. */
  replaceDigest(keyHash: Digest, before: Digest | undefined, after: Digest | undefined): void {
    const removed = before ?? noDigest;
    const added = after ?? noDigest;
    this.#nodes.toggle(nodeOf(keyHash, this.levels), removed.high ^ added.high, removed.low ^ added.low);
    this.#entries += Number(after !== undefined) - Number(before !== undefined);
  }

  /** The hashes of nodes of one level, {@link hashBytes} each, in the order asked for. */
  hashesOf(level: number, nodes: readonly number[]): Uint8Array {
    const hashes = new Uint8Array(nodes.length * hashBytes);
    const view = new DataView(hashes.buffer);
    for (const [i, node] of nodes.entries()) {
      const { high, low } = this.#nodes.hashOf(level, node);
      view.setInt32(i * hashBytes, high);
      view.setInt32(i * hashBytes + 4, low);
    }
    return hashes;
  }

  /** Returns the nodes whose hashes, in the form of {@link hashesOf}, differ from this tree's. */
  differing(level: number, nodes: readonly number[], hashes: Uint8Array): number[] {
    const ours = this.hashesOf(level, nodes);
    return nodes.filter((_, i) => {
      for (let at = i * hashBytes; at < (i + 1) * hashBytes; at += 1) if (ours[at] !== hashes[at]) return true;
      return false;
    });
  }
}

/** Returns a test that is true for keys below one of these nodes of a level. */
export function keysBelow(level: number, nodes: readonly number[]): (key: Uint8Array) => boolean {
  const wanted = new Set(nodes);
  return (key) => wanted.has(nodeOf(hashKey(key), level));
}

/** Returns the node of a level that contains the key with this hash. */
function nodeOf(keyHash: Digest, level: number): number {
  return level === 0 ? 0 : keyHash.high >>> (32 - bitsPerLevel * level);
}
