/** Keys, values and bounds as Level hands them over, and as the engine has them. */

import { compareBytes } from '../core/base/bytes.ts';
import { keyAfter } from '../core/entries/key-ranges.ts';
import type { KeyRange, ScanRange } from '../core/index.ts';

/** How Level wants data: a string, a `Buffer`, or a plain `Uint8Array`. */
export type DataFormat = 'utf8' | 'buffer' | 'view';

export type Data = string | Buffer | Uint8Array;

export function bytesOf(data: Data): Uint8Array {
  return typeof data === 'string' ? Buffer.from(data, 'utf8') : data;
}

/** In the memory of the bytes given, which must be the receiver's own. */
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

/** Of two bounds on the same side Level takes the inclusive one. */
export function scanRangeOf({ gt, gte, lt, lte }: Bounds): ByteBounds {
  return {
    ...(gte !== undefined ? { gte: bytesOf(gte) } : gt !== undefined && { gt: bytesOf(gt) }),
    ...(lte !== undefined ? { lte: bytesOf(lte) } : lt !== undefined && { lt: bytesOf(lt) }),
  };
}

/** `undefined`: no key lies within the bounds. */
export function keyRangeOf(bounds: Bounds): KeyRange | undefined {
  const { gt, gte, lt, lte } = scanRangeOf(bounds);
  const from = gt === undefined ? (gte ?? new Uint8Array(0)) : keyAfter(gt);
  if (from === undefined) return undefined;
  const to = lt ?? (lte === undefined ? undefined : keyAfter(lte));
  return to !== undefined && compareBytes(from, to) >= 0 ? undefined : { from, to };
}
