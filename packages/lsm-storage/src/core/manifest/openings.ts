/**
 * Records which opening of a store wrote which segments. An opening is one session of a writer, from open to close. Its
 * identity is in the manifest before any segment carries it. So a manifest restored from an older copy does not match
 * later segments, even if their numbers and sequences fit.
 */

import { ByteWriter } from '../base/byte-writer.ts';
import { crc32 } from '../base/checksum.ts';
import type { Opening } from '../ports/manifest.ts';

/** The identity of segments that were written before openings had identities. */
const NO_IDENTITY = 0;

/** Returns the identity that this segment must carry. */
export function identityOf(openings: readonly Opening[], segment: number): number {
  return openings.findLast(({ firstSegment }) => firstSegment <= segment)?.identity ?? NO_IDENTITY;
}

/**
 * Creates an opening that starts at `firstSegment`. Its identity differs from that of the previous opening, and of any other opening that
 * followed the previous one.
 */
export function nextOpening(openings: readonly Opening[], firstSegment: number, now: number): Opening {
  const writer = new ByteWriter();
  writer.u32(openings.at(-1)?.identity ?? NO_IDENTITY);
  writer.u64(firstSegment);
  writer.u64(Math.max(0, Math.floor(now)));
  // Drop one bit, because a segment header has only 31 bits for the identity. Avoid 0, which means "no identity".
  return { firstSegment, identity: crc32(writer.view()) >>> 1 || 1 };
}

/** Drops the openings that have no segment from `oldestSegment` on. */
export function openingsFrom(openings: readonly Opening[], oldestSegment: number): readonly Opening[] {
  return openings.filter((_, i) => (openings[i + 1]?.firstSegment ?? Infinity) > oldestSegment);
}
