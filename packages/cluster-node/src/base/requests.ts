/**
 * What a coordinator is asked, and what it answers. A member never changes the bytes that it is given, and the caller must
 * not before the request's deadline: hints for owners that stay late are made of them.
 */
import type { ConsistencyLevel, ReadFailure, Receipt, Version, WriteResult } from '@kv/quorum';
import type { ChangeCondition, ChangeReply, ChangeTo } from '@kv/wire';
import type { OpenedValue } from './record.ts';
import type { Expiry } from './time-to-live.ts';

export interface RequestOptions {
  /** Name of the keyspace. */
  readonly keyspace: string;
  /** 1 to 4096 bytes. */
  readonly key: Uint8Array;
  /** By name how many replicas must answer; instead of `r` or `w`. */
  readonly level?: ConsistencyLevel | undefined;
  /** Whether other servers may be counted in the place of owners that are down. Default: as the keyspace says. */
  readonly sloppy?: boolean | undefined;
  /** Milliseconds from now after which nobody waits for the answer any more, 60 000 at the most. Default 5000. */
  readonly timeoutMs?: number | undefined;
  /** The trace that it belongs to, and the span because of which it is asked, as `Span` has it. Default: none. */
  readonly traceparent?: string | undefined;
}

export interface GetRequest extends RequestOptions {
  /** Replicas that must answer, 1..N. Default: a majority. */
  readonly r?: number | undefined;
}

export interface DeleteRequest extends RequestOptions {
  /** Replicas that must be durable, 1..N. Default: a majority. */
  readonly w?: number | undefined;
  /** The version stamped by the client, the same for every try of one write. Default: stamped by the coordinator. */
  readonly version?: Version | undefined;
  /**
   * In a keyspace with siblings: what its writer had read of the key, as the read told. The write replaces what that covers
   * and stands beside all else. Default: nothing was read, and nothing is replaced.
   */
  readonly context?: Uint8Array | undefined;
  /** In a keyspace with siblings: true if this member may have received the write before. It then asks no other owner to make it. */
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
  /** Milliseconds since 1970 until when it lives; for ever if absent. */
  readonly deadline?: number;
}

/** `context`: in a keyspace with siblings, to be passed back by a write that replaces what was read. */
export type GetResult = { readonly receipt: Receipt } & (
  | ({ readonly outcome: 'found'; readonly context?: Uint8Array } & FoundValue)
  /** `version`: of the tombstone, when the key was deleted, or of the value whose time to live is over. */
  | { readonly outcome: 'absent'; readonly version?: Version; readonly context?: Uint8Array }
  /** Writes that knew nothing of each other, two or more, in the order of their versions. */
  | { readonly outcome: 'siblings'; readonly siblings: readonly FoundValue[]; readonly context: Uint8Array }
  | { readonly outcome: ReadFailure }
);

export interface PutResult extends WriteResult {
  /** Of the value that was put: milliseconds since 1970 until when it lives; for ever if absent. */
  readonly deadline?: number;
  /**
   * In a keyspace with siblings: how many the key has after this write, as the owner that made it knows. More than one: there
   * are values beside this one that its writer had not read.
   */
  readonly siblings?: number;
}

/**
 * What must hold of the key for a change to be made; beside what the wire has, anything of the version that its value has
 * (undefined: it has none). `holds` is asked for each attempt, and rests on nothing else.
 */
export type RequestCondition =
  | ChangeCondition
  | { readonly type: 'test'; readonly holds: (version: Version | undefined) => boolean };

/** A change of a key in a strong keyspace. */
export interface ChangeRequest extends RequestOptions {
  /**
   * `add` adds to the number that the key has, as JSON; a key without a value counts as 0. It is a conflict if the value is no number, or
   * if the sum would not be exact. Its `ttlMs` applies only if the key has no value.
   */
  readonly to:
    | ({ readonly type: 'put'; readonly value: Uint8Array; readonly contentType: string } & Expiry)
    | Exclude<ChangeTo, { readonly type: 'put' }>;
  /** Default: nothing must hold. */
  readonly condition?: RequestCondition | undefined;
  /**
   * Stamped by the client, the same for every try of one change, which is then made once. Default: stamped by the
   * coordinator; then each try is a change of its own.
   */
  readonly operation?: Version | undefined;
}

type Replied<Outcome> = Omit<Extract<ChangeReply, { readonly outcome: Outcome }>, 'type' | 'current'>;

/** What came of a change. `ChangeReply` says what each outcome means. */
export type ChangeResult =
  /** `deadline`: until when a value that was put lives. */
  | (Replied<'applied'> & { readonly deadline?: number })
  /** `current`: the value that stood in the way, where it is still there. */
  | (Replied<'conflict'> & { readonly current?: OpenedValue })
  | Replied<'unavailable'>
  /** Trying it again under the same stamp is the way to find out. */
  | Replied<'unknown'>;
