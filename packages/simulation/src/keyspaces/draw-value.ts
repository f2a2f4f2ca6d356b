import { uniqueValue } from '../history/fingerprint.ts';
import type { KeyspaceOptions } from '../options/keyspace-options.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';

/** Draws a unique value with up to `maxBytes` bytes of filler. Half of the values are compressible. */
export function drawValue(random: SeededRandom, writeId: string, maxBytes: number): Uint8Array {
  const length = Math.round(random.logBetween(1, maxBytes));
  const repeats = random.chance(0.5);
  const filler = repeats ? new Uint8Array(length).fill(length & 0xff) : random.fork(writeId).bytes(length);
  return uniqueValue(writeId, filler);
}

/** Draws a time to live for the keyspace's share of puts. */
export function drawExpiry(
  random: SeededRandom,
  { ttlShare, ttlMs }: Pick<KeyspaceOptions, 'ttlShare' | 'ttlMs'>,
): { readonly ttlMs?: number } {
  const drawn = Math.round(random.logBetween(20, Math.max(20, ttlMs)));
  return random.chance(ttlShare) ? { ttlMs: drawn } : {};
}
