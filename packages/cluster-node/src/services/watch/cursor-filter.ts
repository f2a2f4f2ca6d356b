/** Ties a cursor to the keys of its feed. */
import { type Changes, scanFilter, type Segment, WireError } from '@kv/wire';
import { type ChangesCursor, decodeChangesCursor } from '@kv/wire/internal';
import { RequestError } from '../../base/errors.ts';

/** See `ChangesCursor.filter`. */
export function filterOf({ prefix, options }: Changes): number {
  return scanFilter({ prefix }, undefined, options?.segment);
}

/**
 * Returns the cursor for the keys of the request. A cursor is also valid for each segment inside its own.
 * @throws RequestError INVALID_CURSOR
 */
export function readCursor(bytes: Uint8Array, request: Changes): ChangesCursor {
  let cursor: ChangesCursor;
  try {
    cursor = decodeChangesCursor(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new RequestError('INVALID_CURSOR', 'the cursor is not valid: pass a cursor of the change feed unchanged', {
      cause: error,
    });
  }
  const filter = filterOf(request);
  if (cursor.filter === filter) return cursor;
  const { prefix, options } = request;
  if (!segmentsAround(options?.segment).some((wider) => scanFilter({ prefix }, undefined, wider) === cursor.filter)) {
    throw new RequestError(
      'INVALID_CURSOR',
      'the cursor belongs to another prefix or segment: pass its own prefix, and its own segment or one inside it',
    );
  }
  // The cursor of a scan holds only for its own segment, so an unfinished listing begins again.
  return { ...cursor, filter, ...(cursor.listing && { listing: new Uint8Array(0) }) };
}

/** Yields the segments that contain this one. Undefined stands for all keys. */
function* segmentsAround({ index, count }: Segment = { index: 0, count: 1 }): Generator<Segment | undefined> {
  yield undefined;
  for (let wider = 1; wider <= count; wider += 1) {
    const first = Math.floor((index * wider) / count);
    if ((index + 1) * wider <= (first + 1) * count) yield { index: first, count: wider };
  }
}
