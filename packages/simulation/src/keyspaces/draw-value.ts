import { uniqueValue } from '../history/fingerprint.ts';
import type { KeyspaceOptions } from '../options/keyspace-options.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';

/** The value of one write alone, of up to `most` bytes, that can be compressed or not. */
export function drawValue(random: SeededRandom, writeId: string, most: number): Uint8Array {
  const length = Math.round(random.logBetween(1, most));
  const repeats = random.chance(0.5);
  const filler = repeats ? new Uint8Array(length).fill(length & 0xff) : random.fork(writeId).bytes(length);
  return uniqueValue(writeId, filler);
}

/** How long it lives, if it has a time to live. */
export function drawExpiry(
  random: SeededRandom,
  { ttlShare, ttlMs }: Pick<KeyspaceOptions, 'ttlShare' | 'ttlMs'>,
): { readonly ttlMs?: number } {
  const drawn = Math.round(random.logBetween(20, Math.max(20, ttlMs)));
  return random.chance(ttlShare) ? { ttlMs: drawn } : {};
}
