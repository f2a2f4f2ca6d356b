/** Turns the internal form of a value into bytes that the caller owns. */

import type { Place } from '../base/byte-reader.ts';
import { ownedCopy } from '../base/bytes.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';
import { BlockWindows } from '../block-file/block-window.ts';
import { openValue } from '../block-file/block.ts';
import { BytesPart, type FoundEntry, PackedValue, type ValuePointer } from '../entries/versioned-entry.ts';
import type { ReadFrom } from '../io/read-queue.ts';
import type { StoreVersion } from '../store/store-version.ts';
import type { ValueFile } from '../value-file/value-file.ts';

export function isTombstone({ value, deadline }: FoundEntry, now: number): boolean {
  return value === undefined || (deadline !== 0 && deadline <= now);
}

/**
 * Returns a copy of the value, or `undefined` for a tombstone. A read through a scan's windows does not fill the cache.
 */
export function readValue(
  value: FoundEntry['value'],
  version: StoreVersion,
  from: 'disk' | BlockWindows,
): Uint8Array | undefined;
export function readValue(
  value: FoundEntry['value'],
  version: StoreVersion,
  from: ReadFrom,
): MaybePromise<Uint8Array | undefined>;
export function readValue(
  value: FoundEntry['value'],
  version: StoreVersion,
  from: ReadFrom | BlockWindows,
): MaybePromise<Uint8Array | undefined> {
  if (value === undefined) return undefined;
  if (value instanceof BytesPart) return ownedCopy(value.bytes, value.start, value.end);
  if (value instanceof Uint8Array) return ownedCopy(value);
  if (value instanceof PackedValue) return unpacked(value, version);
  const file = valueFileOf(value, version);
  return from instanceof BlockWindows ? file.readForScan(value, from.on(value.file)) : file.read(value, from);
}

export function valueFileOf({ file: number }: ValuePointer, version: StoreVersion): ValueFile {
  const file = version.valueFiles.get(number);
  if (file === undefined) throw new Error(`value file ${number} is not among the live files of the store`);
  return file;
}

/** Decompresses a memtable's value into new memory. Its checksum is already verified, but this fails if the store lacks its codec. */
function unpacked(value: PackedValue, version: StoreVersion): Uint8Array {
  return openValue(value, value.rawLength, version.codec, IN_LOG);
}

const IN_LOG: Place = { file: 'the commit log', offset: 0 };
