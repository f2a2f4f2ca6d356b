/** Decodes a kept commit log into write batches, for replay on another store. */

import type { Place } from '../base/byte-reader.ts';
import { copyBytes } from '../base/bytes.ts';
import { CorruptionError } from '../base/errors.ts';
import { openValue } from '../block-file/block.ts';
import { MAX_BATCH_BYTES } from '../commit-log/frame.ts';
import { type Frame, readSegment } from '../commit-log/segment-reader.ts';
import { segmentFileName, segmentNumbers } from '../io/file-names.ts';
import { withFile } from '../io/with-file.ts';
import {
  checkedLengthAt,
  deadlineAt,
  keyLengthAt,
  keyStartAt,
  KIND_PACKED_PUT,
  KIND_RANGE,
  KIND_TOMBSTONE,
  kindAt,
  metaLengthAt,
  packedValueAt,
  restLengthAt,
} from '../memtable/log-entry.ts';
import type { Codec } from '../ports/codec.ts';
import type { FileSystem } from '../ports/file-system.ts';
import { isTooEarly } from '../write/write-mistakes.ts';
import { type BatchOperation, checkBatch } from '../write/write.ts';

/** Compressed values grow when they are decoded, so batches end well below the engine's limit. */
const BATCH_BYTES = MAX_BATCH_BYTES / 2;

/**
 * Yields the writes after the sequence `after`, in order, as batches. The segments must be in one directory under their
 * original names. A `CorruptionError` names a segment that is damaged or does not follow the previous one.
 */
export async function* readLogFiles(
  fileSystem: FileSystem,
  codec: Codec,
  after: number,
): AsyncGenerator<BatchOperation[], void, undefined> {
  /** The last sequence that was yielded, or `after`. The next frame must continue from here, or writes are missing. */
  let last = after;
  for (const segment of segmentNumbers(await fileSystem.list(''))) {
    const path = segmentFileName(segment);
    for (const frame of await framesOf(fileSystem, segment)) {
      const { firstSequence, entries } = frame.header;
      const end = firstSequence + entries - 1;
      // A checkpoint contains whole groups, so no frame straddles `after`.
      if (end <= after) continue;
      if (firstSequence > last + 1 || (firstSequence <= last && last > after)) {
        const why =
          firstSequence > last ? 'segments before it are missing' : 'segments from before a restore are among them';
        const what = `sequence ${last + 1} was expected, got ${firstSequence}: ${why}`;
        throw new CorruptionError(path, frame.position, what);
      }
      last = end;
      yield* batchesOf(frame, codec, path);
    }
  }
}

async function framesOf(fileSystem: FileSystem, segment: number): Promise<readonly Frame[]> {
  const path = segmentFileName(segment);
  const frames: Frame[] = [];
  const add = (frame: Frame): void => void frames.push(frame);
  const end = await withFile(fileSystem, path, 'read', (file) => readSegment(file, segment, add));
  if (end.kind === 'broken') throw new CorruptionError(path, end.position, end.what);
  return frames;
}

function* batchesOf({ bytes, start, end, position }: Frame, codec: Codec, file: string): Generator<BatchOperation[]> {
  const place = { file, offset: position };
  let batch: BatchOperation[] = [];
  let length = 0;
  for (let at = start; at < end;) {
    const entryLength = checkedLengthAt(bytes, at, end, place);
    const operation = operationAt(bytes, at, codec, place);
    at += entryLength;
    length += checkBatch([operation]);
    batch.push(operation);
    if (length < BATCH_BYTES) continue;
    yield batch;
    batch = [];
    length = 0;
  }
  if (batch.length > 0) yield batch;
}

function operationAt(bytes: Uint8Array, at: number, codec: Codec, place: Place): BatchOperation {
  const kind = kindAt(bytes, at);
  const metaStart = keyStartAt(bytes, at) + keyLengthAt(bytes, at);
  const key = copyBytes(bytes.subarray(keyStartAt(bytes, at), metaStart));
  const restStart = metaStart + metaLengthAt(bytes, at);
  const restLength = restLengthAt(bytes, at);
  const rest = bytes.subarray(restStart, restStart + (restLength ?? 0));
  if (kind === KIND_RANGE) {
    return { type: 'delete-range', from: key, to: restLength === undefined ? undefined : copyBytes(rest) };
  }
  const meta = copyBytes(bytes.subarray(metaStart, restStart));
  if (kind === KIND_TOMBSTONE) return { type: 'delete', key, meta };
  const deadline = deadlineAt(bytes, at);
  const packed = kind === KIND_PACKED_PUT ? packedValueAt(bytes, restStart, restStart + rest.length) : undefined;
  const value = packed === undefined ? copyBytes(rest) : openValue(packed, packed.rawLength, codec, place);
  const put = { type: 'put', key, meta, deadline, value } as const;
  // `anyDeadline` lets a restore replay a write with a very early deadline, which the store has already accepted.
  return isTooEarly(deadline) ? { ...put, anyDeadline: true } : put;
}
