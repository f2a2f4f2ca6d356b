/** Recognises keys that occur again, in bounded memory. */
import { hash } from 'node:crypto';
import { hash128 } from '@kv/wire/internal';
import type { ImportValue } from './entries/import-entry.ts';

/** Later keys are compared with these, but not remembered. */
const maxSeenKeys = 1_000_000;
const slots = 2 ** 21;
const [keyBytes, valueBytes] = [16, 8];
const recordBytes = keyBytes + valueBytes;

/** `unchecked`: the key is not among the remembered ones, and there is no room for it. */
export type Sighting = 'new' | 'unchecked' | 'same-value' | 'other-value';

/**
 * Returns one character for each byte, which is faster than a buffer. The hash is cryptographic, because a collision of keys would make
 * a good record a bad line.
 */
export function digestOf(data: Uint8Array | string): string {
  return hash('sha256', data, 'binary').slice(0, keyBytes);
}

export class SeenKeys {
  readonly #maxKeys: number;
  /** For each slot: the number of its record, counted from 1. */
  readonly #table = new Uint32Array(slots);
  /** For each key: the beginnings of the digests of the key and of its first values. */
  readonly #records: Buffer;
  #count = 0;

  constructor(maxKeys: number = maxSeenKeys) {
    this.#maxKeys = maxKeys;
    this.#records = Buffer.alloc(maxKeys * recordBytes);
  }

  /** @param key from {@link digestOf} */
  add(key: string, values: readonly ImportValue[]): Sighting {
    const record = key + digestOfValues(values).slice(0, valueBytes);
    let slot = ((key.charCodeAt(0) << 16) | (key.charCodeAt(1) << 8) | key.charCodeAt(2)) % slots;
    for (let number = this.#table[slot]; number; number = this.#table[(slot = (slot + 1) % slots)]) {
      const earlier = this.#records.toString('latin1', (number - 1) * recordBytes, number * recordBytes);
      if (earlier.startsWith(key)) return earlier === record ? 'same-value' : 'other-value';
    }
    if (this.#count === this.#maxKeys) return 'unchecked';
    this.#records.write(record, this.#count * recordBytes, 'latin1');
    this.#table[slot] = this.#count += 1;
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
