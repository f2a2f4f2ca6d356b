/** What a scan is asked for, and what a page of it answers. */
import { hashTag } from '@kv/hash-ring';
import type { ReadFailure, Receipt } from '@kv/quorum';
import {
  decodeScanCursor,
  maxScanEntries,
  type ScanBounds,
  type ScanCursor,
  scanFilter,
  type TopologyKeyspace,
  WireError,
} from '@kv/wire';
import { RequestError } from '../../base/errors.ts';
import type { FoundValue, GetRequest } from '../../base/requests.ts';
import type { Topology } from '../../cluster/topology/topology.ts';
import { checkKey, maxKeyBytes } from '../request/request-checks.ts';
import { knownKeyspace } from '../request/request-plan.ts';

export interface ScanRequest extends Omit<GetRequest, 'key' | 'r' | 'sloppy'> {
  /** Only keys that begin with these bytes. Default: any. */
  readonly prefix?: Uint8Array | undefined;
  /** Only keys that are not before this one, in byte order. */
  readonly gte?: Uint8Array | undefined;
  /** Only keys before this one. */
  readonly lt?: Uint8Array | undefined;
  /** Entries at most, 1 to 1024. Default 100. */
  readonly limit?: number | undefined;
  /** As the page before gave it. Default: from the beginning. */
  readonly cursor?: Uint8Array | undefined;
  /** Whether values are read. Default true. */
  readonly values?: boolean | undefined;
  /** Owners of each partition that must answer, 1..N. Default: as the keyspace says of reads. */
  readonly r?: number | undefined;
}

export interface ScannedValue extends Omit<FoundValue, 'value'> {
  /** Bytes of the value. */
  readonly length: number;
  /** Absent where values were not wanted. */
  readonly value?: Uint8Array;
}

/** In a keyspace with siblings its own fields are those of the newest of them. */
export interface ScanEntry extends ScannedValue {
  readonly key: Uint8Array;
  /** In a keyspace with siblings all of them, in the order of their versions: one at least. */
  readonly siblings?: readonly ScannedValue[];
  /** To be passed back by a write that replaces them. */
  readonly context?: Uint8Array;
}

interface ScanPage<Entry> {
  readonly outcome: 'page';
  /** Partition by partition, and in byte order of the keys within each. May be none though there are more. */
  readonly entries: readonly Entry[];
  /** Where the next page goes on; absent at the end. */
  readonly cursor?: Uint8Array;
}

/** Nothing could be read. The receipt is that of the partition at which the scan failed. */
export interface ScanFailure {
  readonly outcome: ReadFailure;
  readonly receipt: Receipt;
}

export type ScanResult<Entry = ScanEntry> = ScanPage<Entry> | ScanFailure;

/** A scan whose request is in order. */
export interface ScanPlan {
  readonly keyspace: TopologyKeyspace;
  readonly bounds: ScanBounds;
  readonly filter: number;
  readonly limit: number;
  /** Whether the page has values. */
  readonly values: boolean;
  /** Where to begin. */
  readonly partition: number;
  readonly after: Uint8Array | undefined;
  /** The partition behind the last one. */
  readonly end: number;
}

const defaultLimit = 100;

/** @throws RequestError UNKNOWN_KEYSPACE, KEY_EMPTY, KEY_TOO_LONG, INVALID_LIMIT, INVALID_CURSOR */
export function planScan(topology: Topology, request: ScanRequest): ScanPlan {
  const { limit = defaultLimit, values = true, cursor } = request;
  const keyspace = knownKeyspace(topology, request.keyspace);
  if (!(Number.isInteger(limit) && limit >= 1 && limit <= maxScanEntries)) {
    throw new RequestError('INVALID_LIMIT', `a page has 1 to ${maxScanEntries} entries, got ${limit}`);
  }
  const bounds = boundsOf(request);
  const filter = scanFilter(bounds);
  const [first, end] = partitionsOf(topology, bounds.prefix);
  const from: Pick<ScanCursor, 'partition' | 'after'> =
    cursor === undefined ? { partition: first } : readCursor(cursor, keyspace, filter);
  if (from.partition < first || from.partition >= end) {
    const found = `the cursor names partition ${from.partition}, which is not in this scan`;
    throw new RequestError('INVALID_CURSOR', `${found}: begin without it`);
  }
  return { keyspace, bounds, filter, limit, values, partition: from.partition, after: from.after, end };
}

function boundsOf({ prefix = new Uint8Array(0), gte, lt }: ScanRequest): ScanBounds {
  if (prefix.length > maxKeyBytes) {
    throw new RequestError('KEY_TOO_LONG', `a prefix has at most ${maxKeyBytes} bytes, got ${prefix.length}`);
  }
  if (gte !== undefined) checkKey(gte);
  if (lt !== undefined) checkKey(lt);
  return { prefix, ...(gte !== undefined && { gte }), ...(lt !== undefined && { lt }) };
}

/** From one partition to another, excluded: only one where the prefix holds the hash tag of every key that has it. */
function partitionsOf(topology: Topology, prefix: Uint8Array): readonly [number, number] {
  if (hashTag(prefix).length === prefix.length) return [0, topology.state.partitions];
  const partition = topology.partitionOf(prefix);
  return [partition, partition + 1];
}

function readCursor(bytes: Uint8Array, { id, name }: TopologyKeyspace, filter: number): ScanCursor {
  let cursor: ScanCursor;
  try {
    cursor = decodeScanCursor(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new RequestError('INVALID_CURSOR', error.message, { cause: error });
  }
  if (cursor.keyspaceId !== id) {
    const found = `the keyspace with id ${cursor.keyspaceId}, not to ${name} (id ${id})`;
    throw new RequestError('INVALID_CURSOR', `the cursor belongs to ${found}: begin without it`);
  }
  if (cursor.filter === filter) return cursor;
  const found = 'the cursor belongs to a scan with another prefix or range';
  throw new RequestError('INVALID_CURSOR', `${found}: pass the same ones`);
}
