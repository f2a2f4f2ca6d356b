/** Recognises keys that occur again, in bounded memory. */
import { hash } from 'node:crypto';
import { hash128 } from '@kv/wire/internal';
import type { ImportValue, SourceChange } from './entries/import-entry.ts';
import { TemporaryMap } from './temporary-map.ts';

/** The number of keys that are kept in memory. Further keys go to the disk, which is slower. */
const maxSeenKeys = 1_000_000;
const slots = 2 ** 21;
const [keyBytes, valueBytes] = [16, 8];
const recordBytes = keyBytes + valueBytes;

/** `outdated`: an earlier record has a later change of the key. */
export type Sighting = 'new' | 'same-value' | 'other-value' | 'outdated';

export interface SeenKeysOptions {
  /** If false, `add` does not use the disk, and treats every key that does not fit into memory as new. */
  readonly remembersAll: boolean;
  readonly maxKeysInMemory?: number;
}

/**
 * Returns the digest as a string of one character per byte, which is faster than a buffer. The hash is cryptographic, because
 * a collision of two keys would turn a good record into a bad line.
 */
export function digestOf(data: Uint8Array | string): string {
  return hash('sha256', data, 'binary').slice(0, keyBytes);
}

export class SeenKeys {
  readonly #maxKeys: number;
  /** For each slot: the number of its record, counted from 1. */
  readonly #table = new Uint32Array(slots);
  /** For each key: a prefix of the key's digest, and a prefix of the digest of the values in its first record. */
  readonly #records: Buffer;
  #count = 0;
  /** The digests of the values of the keys that do not fit into the memory. */
  readonly #overflow: TemporaryMap | undefined;
  /** The time and the item of the latest change of each key. */
  readonly #changes = new TemporaryMap();

  constructor({ remembersAll, maxKeysInMemory = maxSeenKeys }: SeenKeysOptions) {
    this.#maxKeys = maxKeysInMemory;
    this.#records = Buffer.alloc(maxKeysInMemory * recordBytes);
    this.#overflow = remembersAll ? new TemporaryMap() : undefined;
  }

  /**
   * A change replaces an earlier record of its key, unless that is a later change: the files of several incremental exports share one
   * directory, and their names have no order.
   * @throws CommandError
   */
  addChange(key: string, { micros, item }: SourceChange): Sighting {
    const ofItem = digestOf(item);
    const earlier = this.#changes.get(key);
    if (earlier !== undefined && Number(earlier.slice(keyBytes)) > micros && earlier.startsWith(ofItem))
      return 'outdated';
    this.#changes.set(key, ofItem + micros);
    return earlier === undefined || earlier.startsWith(ofItem) ? 'new' : 'other-value';
  }

  /** @throws CommandError */
  hasChange(key: string): boolean {
    return this.#changes.get(key) !== undefined;
  }

  /** Compares a record without a time with the first such record of its key. @param key from {@link digestOf} @throws CommandError */
  add(key: string, values: readonly ImportValue[]): Sighting {
    const record = key + digestOfValues(values).slice(0, valueBytes);
    let slot = ((key.charCodeAt(0) << 16) | (key.charCodeAt(1) << 8) | key.charCodeAt(2)) % slots;
    for (let number = this.#table[slot]; number; number = this.#table[(slot = (slot + 1) % slots)]) {
      const earlier = this.#records.toString('latin1', (number - 1) * recordBytes, number * recordBytes);
      if (earlier.startsWith(key)) return earlier === record ? 'same-value' : 'other-value';
    }
    if (this.#count === this.#maxKeys) return this.#addOnDisk(key, record.slice(keyBytes));
    this.#records.write(record, this.#count * recordBytes, 'latin1');
    this.#table[slot] = this.#count += 1;
    return 'new';
  }

  #addOnDisk(key: string, values: string): Sighting {
    const earlier = this.#overflow?.get(key);
    if (earlier !== undefined) return earlier === values ? 'same-value' : 'other-value';
    this.#overflow?.set(key, values);
    return 'new';
  }
}

function digestOfValues(values: readonly ImportValue[]): string {
  const lines = values.map(({ bytes, contentType, expiresAt, ttlMs }) => {
    const [high, low] = hash128(bytes);
    return `${high} ${low} ${expiresAt} ${ttlMs} ${contentType}`;
  });
  return digestOf(lines.join('\n'));
}
