/** Converts keys, values and bounds between Level's formats and the engine's. */

import { compareBytes } from '../core/base/bytes.ts';
import { keyAfter } from '../core/entries/key-ranges.ts';
import type { KeyRange, ScanRange } from '../core/index.ts';

/** Level's data formats: a string, a `Buffer`, or a plain `Uint8Array`. */
export type DataFormat = 'utf8' | 'buffer' | 'view';

export type Data = string | Buffer | Uint8Array;

export function bytesOf(data: Data): Uint8Array {
  return typeof data === 'string' ? Buffer.from(data, 'utf8') : data;
}

/** Copies data that is used after the call has returned, when the caller may have reused its buffer. */
export function ownCopy(data: Data): Data {
  return typeof data === 'string' ? data : Buffer.from(data);
}

/** Converts bytes to a Level format. Buffers and views are not copied, so the receiver must own the bytes. */
export function dataOf(bytes: Uint8Array, format: DataFormat): Data {
  if (format === 'view') return bytes;
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return format === 'utf8' ? buffer.toString('utf8') : buffer;
}

/** Encoded bounds, as `abstract-level` hands them to its implementations. */
export interface Bounds {
  readonly gt?: Data | undefined;
  readonly gte?: Data | undefined;
  readonly lt?: Data | undefined;
  readonly lte?: Data | undefined;
}

type ByteBounds = Pick<ScanRange, 'gt' | 'gte' | 'lt' | 'lte'>;

/** Copies the bounds. If both bounds of one side are given, Level uses the inclusive one. */
export function scanRangeOf({ gt, gte, lt, lte }: Bounds): ByteBounds {
  const own = (bound: Data): Uint8Array => bytesOf(ownCopy(bound));
  return {
    ...(gte !== undefined ? { gte: own(gte) } : gt !== undefined && { gt: own(gt) }),
    ...(lte !== undefined ? { lte: own(lte) } : lt !== undefined && { lt: own(lt) }),
  };
}

/** Converts Level's bounds to a half-open key range. Returns `undefined` if no key lies within them. */
export function keyRangeOf(bounds: Bounds): KeyRange | undefined {
  const { gt, gte, lt, lte } = scanRangeOf(bounds);
  const from = gt === undefined ? (gte ?? new Uint8Array(0)) : keyAfter(gt);
  if (from === undefined) return undefined;
  const to = lt ?? (lte === undefined ? undefined : keyAfter(lte));
  return to !== undefined && compareBytes(from, to) >= 0 ? undefined : { from, to };
}
