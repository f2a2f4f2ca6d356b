/** Ranges and their keys. A range is one keyspace in one partition. */
import type { BatchOperation, LookupOptions } from '@kv/lsm-storage/core';
import type { KeyRange } from '@kv/wire';

export interface Range {
  readonly partition: number;
  readonly keyspaceId: number;
}

export function nameOfRange({ partition, keyspaceId }: Range): string {
  return `${partition}/${keyspaceId}`;
}

export function rangeNamed(name: string): Range {
  const [partition = '', keyspaceId = ''] = name.split('/');
  return { partition: Number(partition), keyspaceId: Number(keyspaceId) };
}

const maxPartitions = 65_536;

/** One number for each range: a small one, for what is looked at often. */
export function numberOfRange({ partition, keyspaceId }: Range): number {
  return keyspaceId * maxPartitions + partition;
}

export function rangeNumbered(number: number): Range {
  return { partition: number % maxPartitions, keyspaceId: Math.floor(number / maxPartitions) };
}

/** Where a record lives: partition and keyspace make the prefix under which the engine keeps it. */
export interface RecordKey {
  readonly partition: number;
  readonly keyspaceId: number;
  readonly key: Uint8Array;
}

/** A place, and how urgently the request needs what is stored there. */
export type KeyLookup = RecordKey & LookupOptions;

/** One character for each byte of the key: equal for equal keys of a keyspace. */
export function nameOfKey({ keyspaceId, key }: RecordKey): string {
  return `${keyspaceId}/${String.fromCharCode.apply(null, key as unknown as number[])}`;
}

/** With the epoch of the topology that the request was planned with. */
export interface PlannedKey extends RecordKey {
  readonly epoch: number;
}

/** With the epoch that the request was planned by; absent: the current one. */
export interface RequestedKey extends RecordKey, LookupOptions {
  readonly epoch?: number | undefined;
}

export function deleteRanges(ranges: readonly KeyRange[]): BatchOperation[] {
  return ranges.map(({ gte, lt }) => ({ type: 'delete-range', from: gte, to: lt }));
}
