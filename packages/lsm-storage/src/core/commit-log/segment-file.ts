/** Creates log segments, and decodes from their headers how and by which opening of the store they were written. */

import { concatBytes } from '../base/bytes.ts';
import { encodeFileHeader, FILE_HEADER_BYTES, flagsOf } from '../io/file-header.ts';
import { segmentFileName } from '../io/file-names.ts';
import type { FileSystem, StorageFile } from '../ports/file-system.ts';
import { encodeSeal } from './frame.ts';

export interface SegmentOrigin {
  /**
   * True if each group was synced before the next. If false, a valid group after a torn group does not prove that the torn group was ever
   * durable.
   */
  readonly syncsEachGroup: boolean;
  /** Identifies the opening that wrote the segment. 0 in older segments that have no identity. */
  readonly identity: number;
}

const UNSYNCED = 1;

/** Reads the sync mode and the writer's identity from a segment header. The caller must have verified the header. */
export function originOf(header: Uint8Array): SegmentOrigin {
  const flags = flagsOf(header);
  return { syncsEachGroup: (flags & UNSYNCED) === 0, identity: flags >>> 1 };
}

/** Creates an empty segment. The file and its name are durable before any write in it is acknowledged. */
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
    // A leftover file would make the next attempt fail.
    await file.close().catch(() => undefined);
    await fileSystem.remove(path).catch(() => undefined);
    throw error;
  }
}

/**
 * Encodes an empty, sealed segment: the log of a fully flushed store. `nextSequence` is the sequence of the store's
 * next entry. `identity` belongs to the opening that the manifest records for this segment.
 */
export function sealedSegment(number: number, nextSequence: number, identity: number): Uint8Array {
  const header = encodeHeader(number, { syncsEachGroup: true, identity });
  return concatBytes([header, encodeSeal(number, FILE_HEADER_BYTES, nextSequence)]);
}

function encodeHeader(number: number, { syncsEachGroup, identity }: SegmentOrigin): Uint8Array {
  return encodeFileHeader('kv-log', number, identity * 2 + (syncsEachGroup ? 0 : UNSYNCED));
}
