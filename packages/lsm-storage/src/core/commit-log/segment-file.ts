/** Creates segments of the log, and reads from their headers how they were written, and by which opening of the store. */

import { concatBytes } from '../base/bytes.ts';
import { encodeFileHeader, FILE_HEADER_BYTES, flagsOf } from '../io/file-header.ts';
import { segmentFileName } from '../io/file-names.ts';
import type { FileSystem, StorageFile } from '../ports/file-system.ts';
import { encodeSeal } from './frame.ts';

export interface SegmentOrigin {
  /** False: a torn group does not prove that groups behind it were acknowledged. */
  readonly syncsEachGroup: boolean;
  /** Of the opening of the store that wrote it; 0: from before they had one. */
  readonly identity: number;
}

const UNSYNCED = 1;

/** Of a header that is whole. */
export function originOf(header: Uint8Array): SegmentOrigin {
  const flags = flagsOf(header);
  return { syncsEachGroup: (flags & UNSYNCED) === 0, identity: flags >>> 1 };
}

/** Creates a segment without entries. Its file and its name are durable before anything in it can be acknowledged. */
export async function createSegmentFile(
  fileSystem: FileSystem,
  number: number,
  origin: SegmentOrigin,
): Promise<StorageFile> {
  const path = segmentFileName(number);
  const file = await fileSystem.open(path, 'create');
  try {
    await file.write(0, [encodeHeader(number, origin)]);
    await file.sync();
    await fileSystem.syncDirectory('');
    return file;
  } catch (error) {
    // A file that stayed would keep the next attempt from creating it.
    await file.close().catch(() => undefined);
    await fileSystem.remove(path).catch(() => undefined);
    throw error;
  }
}

/**
 * The bytes of a segment that is sealed and has no entries: the log of a store whose entries are all in runs. `nextSequence`:
 * what the next entry of the store gets; `identity`: of the opening that the manifest names for this segment.
 */
export function sealedSegment(number: number, nextSequence: number, identity: number): Uint8Array {
  const header = encodeHeader(number, { syncsEachGroup: true, identity });
  return concatBytes([header, encodeSeal(number, FILE_HEADER_BYTES, nextSequence)]);
}

function encodeHeader(number: number, { syncsEachGroup, identity }: SegmentOrigin): Uint8Array {
  return encodeFileHeader('kv-log', number, identity * 2 + (syncsEachGroup ? 0 : UNSYNCED));
}
