/**
 * Which opening of a store wrote which segments. Each opening for writing has an identity that the manifest knows before
 * the first segment carries it. So a manifest that an older copy took the place of does not go with the segments that
 * were written since, however well their numbers and sequences fit.
 */

import { ByteWriter } from '../base/byte-writer.ts';
import { crc32 } from '../base/checksum.ts';
import type { Opening } from '../ports/manifest.ts';

/** Of segments that were written before openings had identities. */
const NO_IDENTITY = 0;

/** What the segment carries that goes with these openings. */
export function identityOf(openings: readonly Opening[], segment: number): number {
  return openings.findLast(({ firstSegment }) => firstSegment <= segment)?.identity ?? NO_IDENTITY;
}

/** An opening whose segments begin with this one: different from the one before, and from all that followed that one. */
export function nextOpening(openings: readonly Opening[], firstSegment: number, now: number): Opening {
  const writer = new ByteWriter();
  writer.u32(openings.at(-1)?.identity ?? NO_IDENTITY);
  writer.u64(firstSegment);
  writer.u64(Math.max(0, Math.floor(now)));
  // 31 bits, as many as a segment has for it.
  return { firstSegment, identity: crc32(writer.view()) >>> 1 || 1 };
}

/** Without those of which no segment is left from `oldestSegment` on. */
export function openingsFrom(openings: readonly Opening[], oldestSegment: number): readonly Opening[] {
  return openings.filter((_, i) => (openings[i + 1]?.firstSegment ?? Infinity) > oldestSegment);
}
