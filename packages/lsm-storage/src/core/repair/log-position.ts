/** Works out from the commit log alone where replay must start. */

import { originOf } from '../commit-log/segment-file.ts';
import { readSegment } from '../commit-log/segment-reader.ts';
import { FILE_HEADER_BYTES, isWhole } from '../io/file-header.ts';
import { segmentFileName } from '../io/file-names.ts';
import { withFile } from '../io/with-file.ts';
import { identityOf } from '../manifest/openings.ts';
import type { FileSystem } from '../ports/file-system.ts';
import type { Opening } from '../ports/manifest.ts';

export interface LogPosition {
  /** The segment at which replay starts, or `undefined` if there is no log. */
  readonly oldestSegment: number | undefined;
  /** All entries up to this sequence were flushed before the earlier segments were removed. */
  readonly flushedSequence: number;
  /** The openings, as the segment headers record them. */
  readonly openings: readonly Opening[];
}

/**
 * Takes the numbers of all segments in ascending order, and the highest sequence in the runs. Obsolete segments may
 * remain, and a gap after them is harmless; replay detects any other gap. Everything before the oldest segment counts
 * as flushed even if no run has it, because it may all have been deleted.
 */
export async function findLogPosition(
  fileSystem: FileSystem,
  segments: readonly number[],
  flushedSequence: number,
): Promise<LogPosition> {
  let [oldestSegment] = segments;
  let first: number | undefined;
  let last = 0;
  const openings: Opening[] = [];
  for (const [i, segment] of segments.entries()) {
    const follows = i === 0 || segment === (segments[i - 1] as number) + 1;
    const found = await describeSegment(fileSystem, segment);
    const { identity = identityOf(openings, segment) } = found;
    if (identity !== identityOf(openings, segment)) openings.push({ firstSegment: segment, identity });
    // The log must not start at a file without a valid segment header, because that file may belong to an application.
    const mayBegin = !follows && found.identity !== undefined;
    if (mayBegin && last <= flushedSequence && (found.first ?? 0) <= flushedSequence + 1) {
      oldestSegment = segment;
      first = undefined;
    }
    first ??= found.first;
    last = Math.max(last, found.last);
  }
  return { oldestSegment, flushedSequence: Math.max(flushedSequence, (first ?? 1) - 1), openings };
}

interface FoundSegment {
  readonly first: number | undefined;
  readonly last: number;
  /** The identity of the opening that wrote it, or `undefined` if its header is damaged. */
  readonly identity: number | undefined;
}

/** Returns the first and last sequence of a segment's readable frames. A seal frame carries the sequence of the next entry. */
function describeSegment(fileSystem: FileSystem, segment: number): Promise<FoundSegment> {
  return withFile(fileSystem, segmentFileName(segment), 'read', async (file) => {
    let first: number | undefined;
    let last = 0;
    await readSegment(file, segment, ({ header }) => {
      first ??= header.firstSequence;
      last = header.firstSequence + header.entries - 1;
    });
    const header = await file.read(0, FILE_HEADER_BYTES);
    return { first, last, identity: isWhole(header) ? originOf(header).identity : undefined };
  });
}
