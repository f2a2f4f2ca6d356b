/**
 * A value lives for as long as its writer said, counted from the write, and no longer: no read finds it that began when its time was
 * surely over, none calls it expired before that could be, and none finds again what an earlier one called expired. Whose stamp it has
 * is beside the point.
 */
import { sameVersion, type Version } from '@kv/quorum';
import {
  answered,
  type ClockBounds,
  describe,
  type History,
  type ReadRecord,
  type Violation,
  type WriteRecord,
} from '../history/history.ts';

interface MortalWrite extends WriteRecord {
  readonly version: Version;
  readonly deadline: ClockBounds;
}

export function timeToLive(history: History): Violation[] {
  const reads = answered(history.reads);
  return history.writes.filter(isMortal).flatMap((write) => {
    const ofIt = reads.filter(({ version, supposed }) => supposed !== true && sameVersion(version, write.version));
    return [...ofIt.flatMap((read) => untimely(read, write)), ...comeBack(ofIt, write, history.replicas)];
  });
}

function isMortal(write: WriteRecord): write is MortalWrite {
  return write.deadline !== undefined && write.version !== undefined;
}

function untimely(read: ReadRecord, write: MortalWrite): Violation[] {
  const { outcome, time } = read;
  if (time === undefined) return [];
  const { lowestMs, highestMs } = write.deadline;
  const isTooLate = outcome === 'found' && time.lowestMs >= highestMs;
  const isTooEarly = outcome === 'absent' && time.highestMs < lowestMs;
  if (!isTooLate && !isTooEarly) return [];
  const what = isTooLate ? 'a read returned an expired value' : 'a read took a living value for expired';
  return [
    violation(`${what}: ${describe(read)}, deadline ${lowestMs} to ${highestMs}, of ${describe(write)}`, read, write),
  ];
}

/** Between two reads of majorities whose clocks cannot be to blame. */
function comeBack(reads: readonly ReadRecord[], write: MortalWrite, replicas: number): Violation[] {
  const expired = reads.filter(({ outcome, strict, lasting, r }) => {
    return outcome === 'absent' && strict && lasting && 2 * r > replicas;
  });
  return reads.flatMap((read) => {
    if (read.outcome !== 'found' || !read.strict) return [];
    const before = expired.find(({ endedAt, r, time }) => {
      return endedAt < read.startedAt && r <= read.r && isBefore(time, read.time);
    });
    if (before === undefined) return [];
    return [violation(`what had expired came back: ${describe(before)}, then ${describe(read)}`, read, write)];
  });
}

function isBefore(earlier: ClockBounds | undefined, later: ClockBounds | undefined): boolean {
  return earlier !== undefined && later !== undefined && earlier.highestMs < later.lowestMs;
}

function violation(message: string, read: ReadRecord, write: WriteRecord): Violation {
  return { check: 'time-to-live', key: read.key, operations: [write.id, read.id], message };
}
