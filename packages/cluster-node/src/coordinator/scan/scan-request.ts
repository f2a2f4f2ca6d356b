/** The request and the result of a scan, and the validation of the request. */
import { hashTag } from '@kv/hash-ring';
import type { ReadFailure, Receipt } from '@kv/quorum';
import {
  decodeScanCursor,
  encodeScanCursor,
  type ScanBounds,
  type ScanCursor,
  scanFilter,
  type ScanOrder,
  type Segment,
  type TopologyKeyspace,
  WireError,
} from '@kv/wire';
import { type KeyLimits, maxScanEntries, narrowBounds } from '@kv/wire/internal';
import { RequestError } from '../../base/errors.ts';
import { type Partitioning, partitioningOf } from '../../base/partitioning.ts';
import type { FoundValue, GetRequest } from '../../base/requests.ts';
import { isInSegment, partitionsOfSegment } from '../../base/segments.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { checkKey, maxKeyBytes } from '../request/request-checks.ts';
import { knownKeyspace } from '../request/request-plan.ts';

/** `gt`, `gte`, `lt` and `lte` compare keys in byte order, whatever the order of the scan. */
export interface ScanRequest extends Omit<GetRequest, 'key' | 'r' | 'sloppy'>, KeyLimits {
  /** Only keys that begin with these bytes. Default: any. */
  readonly prefix?: Uint8Array | undefined;
  /** Default: partition by partition, and ascending within each. */
  readonly order?: ScanOrder | undefined;
  /** Only the keys of this segment. Default: all. */
  readonly segment?: Segment | undefined;
  /** The maximum number of entries, 1 to 1024. Default 100. */
  readonly limit?: number | undefined;
  /** The cursor of the previous page. Default: start at the beginning. */
  readonly cursor?: Uint8Array | undefined;
  /** If false, the page has only keys and metadata. Default true. */
  readonly values?: boolean | undefined;
  /**
   * If true, a key whose owners disagree is read with a get. The get repairs them, so no later read returns an older value.
   * Default false.
   */
  readonly settled?: boolean | undefined;
  /** Owners of each partition that must answer, 1..N. Default: the keyspace's setting for reads. */
  readonly r?: number | undefined;
}

export interface ScannedValue extends Omit<FoundValue, 'value'> {
  /** The size of the value in bytes. */
  readonly length: number;
  /** Absent if the request set `values` to false. */
  readonly value?: Uint8Array;
}

/** In a keyspace with siblings, the entry's own fields describe the newest sibling. */
export interface ScanEntry extends ScannedValue {
  readonly key: Uint8Array;
  /** In a keyspace with siblings: all siblings, at least one, ordered by version. */
  readonly siblings?: readonly ScannedValue[];
  /** Pass it to a write that replaces these siblings. */
  readonly context?: Uint8Array;
}

interface ScanPage<Entry> {
  readonly outcome: 'page';
  /** In the order of the request. A page may be empty even if more pages follow. */
  readonly entries: readonly Entry[];
  /** The position of the next page. Absent on the last page. */
  readonly cursor?: Uint8Array;
  /** The number of partition splits that had happened when the cursor's partition number was assigned. Absent if 0. */
  readonly cursorSplits?: number;
}

/** A scan that could read nothing. The receipt describes the partitions at which it failed. */
export interface ScanFailure {
  readonly outcome: ReadFailure;
  readonly receipt: Receipt;
}

export type ScanResult<Entry = ScanEntry> = ScanPage<Entry> | ScanFailure;

type Position = Pick<ScanPlan, 'partition' | 'after'>;
/** A position, and the number of splits that had happened when its partition number was assigned. */
type NumberedPosition = Position & { readonly splits: number };
type NextPage = Pick<ScanPage<never>, 'cursor' | 'cursorSplits'>;

/** A validated scan request. */
export interface ScanPlan {
  readonly keyspace: TopologyKeyspace;
  readonly bounds: ScanBounds;
  readonly segment: Segment | undefined;
  /** The order of this page. It is ascending if a scan without an order finishes a partition that has split. */
  readonly order: ScanOrder | undefined;
  /** The numbering of the partitions when the page began. The page ends if they split. */
  readonly partitioning: Partitioning;
  /**
   * Returns the cursor of the next page, or undefined at the end of the scan.
   * @param reached undefined if the page has reached `end`
   */
  readonly cursorAt: (reached: Position | undefined) => NextPage | undefined;
  readonly limit: number;
  /** True if the page includes values. */
  readonly values: boolean;
  readonly settled: boolean;
  /** The partition in which the page starts. */
  readonly partition: number;
  readonly after: Uint8Array | undefined;
  /** The end of the partitions to scan, exclusive. */
  readonly end: number;
}

const defaultLimit = 100;
const maxSplits = 16;

/**
 * @param origin a checksum of the cluster's id and founding id, which is mixed into the filter of a cursor. Another
 *   founding may have the same keyspace ids, with other keys and partitions
 * @throws RequestError UNKNOWN_KEYSPACE, KEY_EMPTY, KEY_TOO_LONG, INVALID_LIMIT, INVALID_CURSOR, NOT_READY
 */
export function planScan(topology: PlacedTopology, request: ScanRequest, origin: number): ScanPlan {
  const { limit = defaultLimit, values = true, settled = false, cursor, order, segment } = request;
  const keyspace = knownKeyspace(topology, request.keyspace);
  if (!(Number.isInteger(limit) && limit >= 1 && limit <= maxScanEntries)) {
    throw new RequestError('INVALID_LIMIT', `the limit of a page must be 1 to ${maxScanEntries} entries, got ${limit}`);
  }
  const bounds = boundsOf(request);
  // Cursors with the plain filter stay valid, because users may have stored them.
  const plain = scanFilter(bounds, order, segment);
  const filter = (plain ^ origin) >>> 0;
  const [first, end] = partitionsOf(topology, bounds.prefix, segment);
  const partitioning = partitioningOf(topology.state);
  const { splits } = partitioning;
  const from: NumberedPosition =
    cursor === undefined
      ? { partition: first, after: undefined, splits }
      : readCursor(cursor, keyspace, [plain, filter]);
  const allowed = [first, order === undefined ? end : first + 1] as const;
  const [partition, behind] = cursor === undefined ? allowed : presentPartitions(from, splits, allowed);
  const encode = (at: Position, numbering: number): NextPage => {
    const position = { keyspaceId: keyspace.id, filter: (filter ^ numbering) >>> 0, partition: at.partition };
    const bytes = encodeScanCursor(at.after === undefined ? position : { ...position, after: at.after });
    return numbering === 0 ? { cursor: bytes } : { cursor: bytes, cursorSplits: numbering };
  };
  const plan = {
    keyspace,
    bounds,
    segment,
    order,
    partitioning,
    limit,
    values,
    settled,
    partition,
    after: from.after,
    end,
  };
  if (from.after === undefined || behind - partition === 1) {
    return { ...plan, cursorAt: (reached) => reached && encode(reached, splits) };
  }
  // The cursor's partition has split. The scan has passed the keys up to `after` in all of its parts, so it finishes these
  // parts together, in key order.
  const cursorAt = (reached: Position | undefined): NextPage | undefined => {
    if (reached !== undefined) return encode({ partition: from.partition, after: reached.after }, from.splits);
    return behind < end ? encode({ partition: behind, after: undefined }, splits) : undefined;
  };
  return { ...plan, order: 'ascending', end: behind, cursorAt };
}

/**
 * Returns the current partitions into which the cursor's partition has split, limited to `allowed`. The result and `allowed`
 * are half-open intervals.
 */
function presentPartitions(
  { partition, splits: then }: NumberedPosition,
  splits: number,
  allowed: readonly [number, number],
): readonly [number, number] {
  if (then > splits)
    throw new RequestError('NOT_READY', 'the cursor is from after a split that this node does not know yet');
  const parts = 2 ** (splits - then);
  const [first, end] = [Math.max(allowed[0], partition * parts), Math.min(allowed[1], (partition + 1) * parts)];
  if (first < end) return [first, end];
  const found = `the cursor names partition ${partition}, which is not in this scan`;
  throw new RequestError('INVALID_CURSOR', `${found}: begin without it`);
}

function boundsOf({ prefix = new Uint8Array(0), gt, gte, lt, lte }: ScanRequest): ScanBounds {
  if (prefix.length > maxKeyBytes) {
    throw new RequestError('KEY_TOO_LONG', `a prefix must have at most ${maxKeyBytes} bytes, got ${prefix.length}`);
  }
  for (const key of [gt, gte, lt, lte]) if (key !== undefined) checkKey(key);
  return narrowBounds({ prefix }, { gt, gte, lt, lte });
}

/**
 * The partitions to scan, as a half-open interval. A prefix that contains a whole hash tag needs only one partition,
 * and none if the tag is in another segment.
 */
function partitionsOf(topology: PlacedTopology, prefix: Uint8Array, segment?: Segment): readonly [number, number] {
  const { partitions } = topology.state;
  if (hashTag(prefix).length === prefix.length)
    return segment ? partitionsOfSegment(segment, partitions) : [0, partitions];
  const partition = topology.partitionOf(prefix);
  return [partition, isInSegment(prefix, segment) ? partition + 1 : partition];
}

function readCursor(bytes: Uint8Array, { id, name }: TopologyKeyspace, filters: readonly number[]): NumberedPosition {
  let cursor: ScanCursor;
  try {
    cursor = decodeScanCursor(bytes);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new RequestError('INVALID_CURSOR', error.message, { cause: error });
  }
  if (cursor.keyspaceId !== id) {
    const found = `the keyspace with id ${cursor.keyspaceId}, not to ${name} (id ${id})`;
    throw new RequestError('INVALID_CURSOR', `the cursor belongs to ${found}: restart the scan without a cursor`);
  }
  // The number of splits is mixed into the filter, because released clients read cursors and accept no other layout.
  const splits = filters.map((filter) => (filter ^ cursor.filter) >>> 0).find((rest) => rest <= maxSplits);
  if (splits !== undefined) return { partition: cursor.partition, after: cursor.after, splits };
  const found = 'the cursor belongs to a scan with another prefix, range, order or segment, or to another cluster';
  throw new RequestError('INVALID_CURSOR', `${found}: pass the same options, or restart the scan without a cursor`);
}
