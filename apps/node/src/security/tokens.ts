/** The text of a token: `kv_`, its id, and a random secret. The cluster stores only a hash of it. */
import { createHash, randomBytes, randomInt, timingSafeEqual } from 'node:crypto';
import type { AccessEntry } from '@kv/wire';

export interface DrawnToken {
  readonly text: string;
  readonly entry: Pick<AccessEntry, 'id' | 'sha256' | 'createdMs'>;
}

/** @param createdMs from the member's corrected clock, by which tokens expire */
export function drawToken(createdMs: number): DrawnToken {
  const id = Array.from({ length: 8 }, () => randomInt(36).toString(36)).join('');
  const text = `kv_${id}_${randomBytes(32).toString('base64url')}`;
  return { text, entry: { id, sha256: hashOf(text).toString('hex'), createdMs } };
}

/** Returns the id in a token, or undefined if the text is not a token. */
export function idOfToken(text: string): string | undefined {
  return /^kv_([0-9a-z]{8})_[\w-]{43}$/.exec(text)?.[1];
}

/** Compares in constant time. */
export function isTokenOf(text: string, { sha256 }: Pick<AccessEntry, 'sha256'>): boolean {
  return timingSafeEqual(hashOf(text), Buffer.from(sha256, 'hex'));
}

/** The secret has 256 random bits, so a fast hash is as safe as a slow one. */
function hashOf(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}
