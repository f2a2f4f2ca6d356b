/**
 * A ring: token ranges and their owners. It is immutable, has no epoch, and does not know which servers are up.
 * `allocate` makes one with equal partitions, and `hashedRing` one with a range per hashed token. Both have the same
 * interface.
 */
import { wrongType } from './arguments.ts';
import { type Copies, copiesKey } from './copies.ts';
import { RingError } from './errors.ts';
import { type HashFunction, murmur3 } from './hash.ts';
import { PreferenceLists, serverAt } from './preference-lists.ts';
import type { Server } from './server.ts';
import { type SpreadRule, spreadRule } from './spread-rule.ts';
import { checkedToken, equalPartitionOf, type Token, tokenCount, tokenOf, type TokenRange } from './token.ts';

/** The limit exists because storage keys encode the partition number in 16 bits. */
export const maxPartitions = 65_536;

/** A ring as plain data. `JSON.stringify` writes this form, and `ringOf` accepts it. */
export interface StoredRing {
  readonly kind: 'equal' | 'hashed';
  readonly servers: readonly Server[];
  /** If present, the tables must have this length. */
  readonly partitions?: number;
  /** For each partition an index into `servers`. */
  readonly owners: ArrayLike<number>;
  /** The last token of each partition of a hashed ring, ascending. */
  readonly tokens?: ArrayLike<number>;
  /** True if the ring was made with a custom hash function, which JSON cannot hold. */
  readonly customHash?: boolean;
}

export class Ring {
  /** The servers, sorted by id and frozen. */
  readonly servers: readonly Server[];
  /** The number of token ranges. Each range is one virtual node. */
  readonly partitions: number;
  readonly #owners: Uint16Array;
  /** The last token of each partition, ascending; undefined if all partitions are equally wide. */
  readonly #lasts: Uint32Array | undefined;
  readonly #hash: HashFunction;
  readonly #lists = new Map<string, PreferenceLists>();

  /** Use `allocate`, `ringOf` or `hashedRing` instead. Takes ownership of the arrays; the servers must be ordered. */
  constructor(servers: readonly Server[], owners: Uint16Array, lasts?: Uint32Array, hash: HashFunction = murmur3) {
    this.servers = servers;
    this.partitions = owners.length;
    this.#owners = owners;
    this.#lasts = lasts;
    this.#hash = hash;
  }

  /** True if all partitions are equally wide. */
  get equal(): boolean {
    return this.#lasts === undefined;
  }

  /** Returns the server that owns the key's partition. A hashed ring hashes the key with its own `hash`. */
  serverOf(key: Uint8Array | string): Server {
    return this.ownerOf(this.partitionOf(tokenOf(key, this.#hash)));
  }

  /** Returns the partition that contains the token. Equal partitions need only a bit shift, and hashed tokens need a binary search. */
  partitionOf(token: Token): number {
    if (this.#lasts === undefined) return equalPartitionOf(token, this.partitions);
    return firstAtOrAfter(this.#lasts, checkedToken(token)) % this.partitions;
  }

  rangeOf(partition: number): TokenRange {
    this.#checkPartition(partition);
    if (this.#lasts === undefined) {
      const width = tokenCount / this.partitions;
      return { first: partition * width, last: (partition + 1) * width - 1 };
    }
    const before = this.#lasts[(partition + this.partitions - 1) % this.partitions] ?? 0;
    return { first: (before + 1) >>> 0, last: this.#lasts[partition] ?? 0 };
  }

  ownerOf(partition: number): Server {
    this.#checkPartition(partition);
    return serverAt(this.servers, this.#owners[partition] ?? 0);
  }

  /** A copy of the owner table: for each partition an index into `servers`. To store a ring, use its JSON. */
  owners(): Uint16Array {
    return this.#owners.slice();
  }

  /** `ringOf(JSON.parse(JSON.stringify(ring)))` is the same ring. */
  toJSON(): StoredRing {
    const { servers, partitions } = this;
    const table = { servers, partitions, owners: [...this.#owners] };
    if (this.#lasts === undefined) return { kind: 'equal', ...table };
    return { kind: 'hashed', ...table, tokens: [...this.#lasts], customHash: this.#hash !== murmur3 };
  }

  /** Returns the preference lists for this copy count. They are computed on the first call, and cached. */
  preferenceLists(copies: Copies): PreferenceLists {
    const key = copiesKey(copies);
    const known = this.#lists.get(key);
    if (known !== undefined) return known;
    const lists = new PreferenceLists(this.servers, this.#owners, this.spreadRule(copies));
    this.#lists.set(key, lists);
    return lists;
  }

  /** The servers that hold the token, best first. */
  preferenceList(token: Token, copies: Copies): readonly Server[] {
    return this.preferenceLists(copies).of(this.partitionOf(token));
  }

  /** Returns the rule for spreading copies over the servers that own at least one partition of this ring. */
  spreadRule(copies: Copies): SpreadRule {
    const present = new Set(this.#owners);
    return spreadRule(this.servers, copies, (index) => present.has(index));
  }

  #checkPartition(partition: number): void {
    if (Number.isInteger(partition) && partition >= 0 && partition < this.partitions) return;
    throw new RingError('OUT_OF_RANGE', `partition must be 0 to ${this.partitions - 1}, got ${String(partition)}`);
  }
}

/** Throws unless the argument is a ring. It avoids `instanceof`, because a program may load two copies of this package. */
export function checkRing(name: string, ring: Ring): void {
  if (typeof ring?.preferenceLists !== 'function') throw wrongType(`${name} must be a ring`, ring);
}

export function checkPartitions(partitions: number): void {
  const powerOfTwo = Number.isInteger(partitions) && partitions >= 1 && (partitions & (partitions - 1)) === 0;
  if (powerOfTwo && partitions <= maxPartitions) return;
  throw new RingError(
    'INVALID_PARTITIONS',
    `partitions must be a power of two from 1 to ${maxPartitions}, got ${String(partitions)}`,
  );
}

/** Returns the index of the first number that is at least `token`, or the array's length if all numbers are lower. */
function firstAtOrAfter(ascending: Uint32Array, token: number): number {
  let low = 0;
  let high = ascending.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ascending[middle] ?? 0) < token) low = middle + 1;
    else high = middle;
  }
  return low;
}
