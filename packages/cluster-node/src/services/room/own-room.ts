/** The room on this member's disk, and the sizes of its ranges. */
import type { DiskRoom } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import type { Range } from '../../base/range.ts';
import { rangeBytes, type RangeBytesParts } from '../../replica/trees/range-bytes.ts';

export interface OwnRoomParts extends RangeBytesParts, Uses<'clock' | 'failures'> {}

/** Moves leave this share of a member's space to clients, on top of the reserve of the storage engine. */
const clientShare = 0.1;

/** Returns `undefined` if the disk cannot be queried. */
export function ownRoom({ engine, failures }: Uses<'engine' | 'failures'>): DiskRoom | undefined {
  const { space } = failures.freeSpace;
  if (space === undefined) return undefined;
  const { runBytes, valueBytes, segmentBytes } = engine.stats();
  const free = wholeBytes(space.free);
  // The files of other programs do not count. A laptop whose disk is 95 % full has room for a small cluster.
  const usable = runBytes + valueBytes + segmentBytes + free;
  return { free, kept: wholeBytes(failures.freeSpace.reserveOf(space) + clientShare * usable) };
}

/**
 * Estimates the bytes of each range, until the time runs out or a read fails.
 * @param until in monotonic milliseconds
 */
export async function measureRanges(parts: OwnRoomParts, ranges: readonly Range[], until: number): Promise<number[]> {
  const { clock, engine, failures, self, topology } = parts;
  const copies = topology().state.keyspaces.reduce((sum, each) => sum + topology().shareOf(self, each).copies, 0);
  // The engine measures only what it has flushed.
  const inMemory = engine.stats().memtableBytes / Math.max(1, copies);
  const sizes: number[] = [];
  try {
    for (const range of ranges) {
      const keyspace = topology().keyspaceById(range.keyspaceId);
      if (keyspace === undefined || clock.monotonicMs() >= until) break;
      sizes.push(wholeBytes(inMemory + (await rangeBytes(parts, keyspace, range))));
    }
  } catch (error) {
    failures.readFailed(error);
  }
  return sizes;
}

/** For people, in decimal units. */
export function describeBytes(bytes: number): string {
  const units = ['bytes', 'kB', 'MB', 'GB', 'TB', 'PB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, bytes)) / 3));
  return `${(bytes / 1000 ** power).toFixed(power === 0 ? 0 : 1)} ${units[power]}`;
}

/** Network file systems report sizes of 2^63 bytes, which a frame cannot hold. */
function wholeBytes(bytes: number): number {
  return Math.max(0, Math.min(Math.floor(bytes), Number.MAX_SAFE_INTEGER));
}
