/**
 * The requests to a coordinator, and their results. A member never modifies the bytes that it is given. The caller must
 * not modify them before the request's deadline either, because hints for late owners are built from them.
 */
import type { ConsistencyLevel, ReadFailure, Receipt, Version, WriteResult } from '@kv/quorum';
import type { ChangeCondition, ChangeReply, ChangeTo } from '@kv/wire';
import type { Tenant } from '@kv/wire/internal';
import type { OpenedValue } from './record.ts';
import type { Expiry } from './time-to-live.ts';

export interface RequestOptions {
  /** Name of the keyspace. */
  readonly keyspace: string;
  /** 1 to 4096 bytes. */
  readonly key: Uint8Array;
  /** The consistency level, as an alternative to `r` or `w`. */
  readonly level?: ConsistencyLevel | undefined;
  /** True if fallbacks may count in place of owners that are down. Default: the keyspace's setting. */
  readonly sloppy?: boolean | undefined;
  /** In milliseconds from now, at most 60 000. Default 5000. */
  readonly timeoutMs?: number | undefined;
  /** For a read in an eventual keyspace: the id of an owner that is asked before all others. Default: the nearest. */
  readonly askFirst?: string | undefined;
  /** True for a read that the member makes for its watchers. It does not count as a client's request. */
  readonly isForWatch?: boolean | undefined;
  /**
   * True if the caller turns to another node after a failure, as the SDK does. A member that is cut off from too many owners then fails
   * the request at once. Default: it waits for them until the deadline.
   */
  readonly canFailOver?: boolean | undefined;
  /** True for one of many keys of a call. The messages of such requests that begin together reach each replica in one page. */
  readonly isPaged?: boolean | undefined;
  /** The parent span, in the form of `Span.traceparent`. Default: the request is not traced. */
  readonly traceparent?: string | undefined;
  /** The client, from `BudgetShare.tenant`. Default: the request is queued at the disk with the member's own reads. */
  readonly tenant?: Tenant | undefined;
  /** When the request reached this node, by the member's monotonic clock. Its measured latency counts from then. Default: now. */
  readonly arrivedAt?: number | undefined;
}

export interface GetRequest extends RequestOptions {
  /** Replicas that must answer, 1..N. Default: a majority. */
  readonly r?: number | undefined;
  /** The value codecs that the caller can decompress. A value that stays compressed has a `packing`. Default: none. */
  readonly codecs?: readonly number[] | undefined;
}

export interface DeleteRequest extends RequestOptions {
  /** Replicas that must store the write durably, 1..N. Default: a majority. */
  readonly w?: number | undefined;
  /** The version stamped by the client, the same for every try of one write. Default: stamped by the coordinator. */
  readonly version?: Version | undefined;
  /**
   * In a keyspace with siblings: the causal context that the writer's last read returned. The write replaces the
   * siblings that the context covers, and becomes a sibling of all others. Default: it replaces nothing.
   */
  readonly context?: Uint8Array | undefined;
  /**
   * In a keyspace with siblings: true if the write may be a retry. The member then makes sure that no owner applies it
   * twice.
   */
  readonly retry?: boolean | undefined;
}

export interface PutRequest extends DeleteRequest, Expiry {
  readonly value: Uint8Array;
  readonly contentType: string;
}

/** A value as its client wrote it. */
export interface FoundValue {
  readonly version: Version;
  readonly contentType: string;
  readonly value: Uint8Array;
  /**
   * Present if `value` is still compressed, which the request's `codecs` must allow. Several siblings are always
   * decompressed.
   */
  readonly packing?: { readonly codec: number; readonly rawLength: number };
  /** The expiry time, in milliseconds since 1970. Absent if the value never expires. */
  readonly deadline?: number;
}

/** In a keyspace with siblings, pass `context` to the next write, which then replaces the values that were read. */
export type GetResult = {
  readonly receipt: Receipt;
  /** The highest version among the writes of a key with siblings, if that write has left no sibling. */
  readonly laterWrite?: Version;
} & (
  | ({ readonly outcome: 'found'; readonly context?: Uint8Array } & FoundValue)
  /** `version` is that of the tombstone or of the expired value, if there is one. */
  | { readonly outcome: 'absent'; readonly version?: Version; readonly context?: Uint8Array }
  /** Two or more concurrent writes, ordered by version. */
  | { readonly outcome: 'siblings'; readonly siblings: readonly FoundValue[]; readonly context: Uint8Array }
  | { readonly outcome: ReadFailure }
);

export interface PutResult extends WriteResult {
  /** The expiry time of the value, in milliseconds since 1970. Absent if it never expires. */
  readonly deadline?: number;
  /**
   * In a keyspace with siblings: the number of siblings after this write, at the owner that made it. More than one
   * means that the key has values that the writer had not read.
   */
  readonly siblings?: number;
}

/**
 * The precondition of a change: one of the wire's conditions, or any test of the current version (`undefined` if the
 * key has no value). `holds` is called for each attempt and must depend only on its argument.
 */
export type RequestCondition =
  ChangeCondition | { readonly type: 'test'; readonly holds: (version: Version | undefined) => boolean };

/** A change of a key in a strong keyspace. */
export interface ChangeRequest extends RequestOptions {
  /**
   * `add` adds to the number that the key has, as JSON; a key without a value counts as 0. It is a conflict if the value is no number, or
   * if the sum would not be exact or within its bounds. Its `ttlMs` applies only if the key has no value.
   */
  readonly to:
    | ({ readonly type: 'put'; readonly value: Uint8Array; readonly contentType: string } & Expiry)
    | Exclude<ChangeTo, { readonly type: 'put' }>;
  /** Default: the change is unconditional. */
  readonly condition?: RequestCondition | undefined;
  /**
   * The client's id for the change. All tries with the same id apply it at most once. Default: the coordinator stamps
   * one, and each try is a separate change.
   */
  readonly operation?: Version | undefined;
  /**
   * True if the caller answers a conflict at once with a new change, whose `operation` has the same actor. The conflict
   * is then reported when it is the caller's turn, and other writers of the key wait a moment for that change.
   */
  readonly wantsTurn?: boolean | undefined;
}

type Replied<Outcome> = Omit<Extract<ChangeReply, { readonly outcome: Outcome }>, 'type' | 'current'>;

/** `ChangeReply` explains each outcome. */
export type ChangeResult =
  /** `deadline` is the expiry time of the value that was put. */
  | (Replied<'applied'> & { readonly deadline?: number })
  /** `current` is the value that failed the condition, if it is still available. */
  | (Replied<'conflict'> & { readonly current?: OpenedValue })
  | Replied<'unavailable'>
  /** To learn the outcome, retry with the same `operation`. */
  | Replied<'unknown'>;
