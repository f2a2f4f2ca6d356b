/** Defines the write operations, checks their limits, and adds them to a memtable. */

import { copyBytes } from '../base/bytes.ts';
import { checkArray, checkBytes, checkType, isBytes } from '../base/check-arguments.ts';
import { StorageError } from '../base/errors.ts';
import { MAX_BATCH_BYTES } from '../commit-log/frame.ts';
import { MAX_KEY_BYTES, MAX_META_BYTES, MAX_VALUE_BYTES, type Offered } from '../entries/entry.ts';
import { hashKey } from '../entries/key-hash.ts';
import { KIND_PACKED_PUT, KIND_PUT, KIND_TOMBSTONE, logEntryBytes, MAX_DEADLINE } from '../memtable/log-entry.ts';
import type { Memtable } from '../memtable/memtable.ts';
import type { ValuePacker } from './value-packer.ts';

export interface PutOptions {
  /** At most 255 bytes that are kept with the key; default none. */
  readonly meta?: Uint8Array;
  /** The time, in milliseconds since 1970, at which the entry becomes a tombstone. Default 0: never. */
  readonly deadline?: number;
  /** If true, a deadline before March 1973 is stored, and not refused as a time in seconds. Default false. */
  readonly anyDeadline?: boolean;
  /**
   * Marks a write that replaces something larger, such as an application's own tombstone. It frees space, so it may use
   * the reserve on a full disk. Default false.
   */
  readonly makesRoom?: boolean;
}

/** One write of a batch. */
export type BatchOperation =
  | ({ readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array } & PutOptions)
  /** `meta` is stored with the tombstone. */
  | { readonly type: 'delete'; readonly key: Uint8Array; readonly meta?: Uint8Array }
  | { readonly type: 'delete-range'; readonly from: Uint8Array; readonly to: Uint8Array | undefined };

const NO_BYTES: Uint8Array = new Uint8Array(0);

/** Puts a checked operation into a memtable. */
export function addTo(memtable: Memtable, packer: ValuePacker, operation: BatchOperation): void {
  if (operation.type === 'delete-range') {
    memtable.addRange(operation.from, operation.to);
    return;
  }
  const { key } = operation;
  const hash = hashKey(key);
  if (operation.type === 'delete') {
    addVersion(memtable, packer, key, hash, operation.meta ?? NO_BYTES, 0, undefined);
  } else {
    const { meta = NO_BYTES, deadline = 0, value } = operation;
    addVersion(memtable, packer, key, hash, meta, deadline, value);
    if (operation.makesRoom === true) memtable.noteDeletion();
  }
}

/** Puts a checked version of a key into a memtable, its value packed if that is worthwhile. */
export function addVersion(
  memtable: Memtable,
  packer: ValuePacker,
  key: Uint8Array,
  hash: number,
  meta: Uint8Array,
  deadline: number,
  value: Uint8Array | undefined,
): void {
  const packed = value === undefined ? undefined : packer.pack(value);
  const kind = packed !== undefined ? KIND_PACKED_PUT : value !== undefined ? KIND_PUT : KIND_TOMBSTONE;
  memtable.add(kind, key, hash, meta, deadline, packed ?? value);
}

/** A copy that shares no memory with the caller's operation. */
export function copyOperation(operation: BatchOperation): BatchOperation {
  const fields = Object.entries(operation).map(([name, field]: [string, unknown]) => [
    name,
    isBytes(field) ? copyBytes(field) : field,
  ]);
  return Object.fromEntries(fields) as BatchOperation;
}

/** True if every operation is a deletion or is marked as making room. */
export function makesRoom(operations: readonly BatchOperation[]): boolean {
  return operations.every((operation) => operation.type !== 'put' || operation.makesRoom === true);
}

/** Returns the size of the operations in the log, before packing. Throws `INVALID_ARGUMENT` if any limit is broken. */
export function checkBatch(operations: readonly BatchOperation[]): number {
  checkArray('the operations', operations);
  let bytes = 0;
  for (const operation of operations) bytes += checkOperation(operation);
  if (bytes <= MAX_BATCH_BYTES) return bytes;
  throw new StorageError('INVALID_ARGUMENT', `a batch must have at most ${MAX_BATCH_BYTES} bytes, got ${bytes}`);
}

function checkOperation(operation: BatchOperation): number {
  checkType('an operation', operation, 'object');
  if (operation.type === 'delete-range') {
    checkRange(operation.from, operation.to);
    return logEntryBytes(operation.from, NO_BYTES, 0, operation.to ?? NO_BYTES);
  }
  if (operation.type === 'delete') {
    const { key, meta = NO_BYTES } = operation;
    checkEntry(key, meta, NO_BYTES, 0);
    return logEntryBytes(key, meta, 0, NO_BYTES);
  }
  if (operation.type !== 'put') throw unknownOperation(operation);
  const { key, value, meta = NO_BYTES, deadline = 0 } = operation;
  checkEntry(key, meta, value, deadline);
  return logEntryBytes(key, meta, deadline, value);
}

function unknownOperation(operation: { readonly type?: unknown }): StorageError {
  const got = String(operation.type);
  return new StorageError(
    'INVALID_ARGUMENT',
    `the type of an operation must be put, delete or delete-range, got ${got}`,
  );
}

/** Throws `INVALID_ARGUMENT` for a bound that is not a valid key. `to` is `undefined` for no end. */
export function checkRange(from: Uint8Array, to: Uint8Array | undefined): void {
  checkLength('key', from, MAX_KEY_BYTES);
  if (to !== undefined) checkLength('key', to, MAX_KEY_BYTES);
}

/** Throws `INVALID_ARGUMENT` for a version that breaks a limit. */
export function checkVersion(key: Uint8Array, version: Offered): void {
  checkType('an offered or merged version', version, 'object');
  const { meta, value, deadline } = version;
  checkEntry(key, meta, value === undefined ? NO_BYTES : value, deadline ?? 0);
}

/** Throws `INVALID_ARGUMENT` for an entry that breaks a limit. */
export function checkEntry(key: Uint8Array, meta: Uint8Array, value: Uint8Array, deadline: number): void {
  checkLength('key', key, MAX_KEY_BYTES);
  checkLength('meta', meta, MAX_META_BYTES);
  checkLength('value', value, MAX_VALUE_BYTES);
  if (Number.isInteger(deadline) && deadline >= 0 && deadline <= MAX_DEADLINE) return;
  const range = `an integer from 0 to ${MAX_DEADLINE}`;
  throw new StorageError(
    'INVALID_ARGUMENT',
    `a deadline must be ${range} (milliseconds since 1970), got ${String(deadline)}`,
  );
}

function checkLength(what: string, bytes: Uint8Array, max: number): void {
  checkBytes(what, bytes);
  if (bytes.length <= max) return;
  throw new StorageError('INVALID_ARGUMENT', `a ${what} must have at most ${max} bytes, got ${bytes.length}`);
}
