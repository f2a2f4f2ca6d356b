/** One operation of a simulated client, from its first try to its end. */
import { formatVersion, type Version } from '@kv/quorum';
import type { AtomicChange, AtomicRead, Message } from '@kv/wire';
import { copyBytes } from '@kv/wire/internal';
import { fingerprint } from '../history/fingerprint.ts';

export interface OperationIntent {
  readonly kind: 'get' | 'put' | 'delete';
  readonly keyspaceId: number;
  readonly key: string;
  /** R of a get, W of a put or delete; `undefined` in a strong keyspace, where it is always a majority. */
  readonly quorum: number | undefined;
  /** With this level the coordinator counts only owners in its own data centre. */
  readonly level?: 'local-quorum';
  /** The bytes of a put. */
  readonly value?: Uint8Array;
  /** True for a put in a strong keyspace that increments the key's number instead of writing a value. */
  readonly adds?: boolean;
  /** True if the increment needs an integer, as `INCR` of the Redis protocol does. */
  readonly integer?: boolean;
  /** The time to live of a put, in milliseconds. Absent: the value never expires. */
  readonly ttlMs?: number;
  /**
   * True if the client stamps its write. Otherwise the coordinator does, as over HTTP, and the client does not retry.
   */
  readonly stamped: boolean;
  /** The condition of a put or delete in a strong keyspace. */
  readonly condition?: IntentCondition;
  /** In a keyspace with siblings, the earlier read whose context the write sends. */
  readonly siblings?: KnownSiblings;
  /** True if fallbacks may count. Default: the keyspace's setting. */
  readonly sloppy?: boolean;
  /** An atomic change or read of several keys, in place of `key`. */
  readonly atomic?: Pick<AtomicChange, 'parts'> | Pick<AtomicRead, 'keys'>;
  /** For a call of the SDK: its own timeout, and the time after which its signal aborts. */
  readonly timeoutMs?: number;
  readonly abortAfterMs?: number;
  /** True for one key of a call of the SDK on many keys, whose requests share pages. */
  readonly isOneOfMany?: boolean;
}

/** A client's last read of a key in a keyspace with siblings. */
export interface KnownSiblings {
  /** The context that the read returned. `undefined`: the client has not read the key. */
  readonly context: Uint8Array | undefined;
  /** Fingerprints of the values that the read returned. A write with the context replaces them. */
  readonly values: readonly string[];
}

export const nothingKnown: KnownSiblings = { context: undefined, values: [] };

export type IntentCondition =
  | { readonly type: 'absent' }
  /** The key must have no value, and no write after this version. */
  | { readonly type: 'absent-since'; readonly version: Version }
  /** The key must have a value with this version. */
  | { readonly type: 'version'; readonly version: Version };

/** The result of an operation, as the client sees it. */
export interface OperationResult {
  readonly outcome: 'applied' | 'superseded' | 'conflict' | 'rejected' | 'unknown' | 'found' | 'absent' | 'failed';
  readonly version: Version | undefined;
  readonly winner?: Version;
  /** The version that a write got in the end, if its first timestamp was refused. */
  readonly restamped?: Version | undefined;
  /** The versions with which the SDK had sent the write before it switched to `version`. */
  readonly earlierVersions?: readonly Version[];
  /**
   * True once the client's clock has been set back below a version that no node knew any more. Its later timestamps may
   * be lower than that version.
   */
  readonly isUnordered?: boolean;
  /** The deadline that the SDK sent with a value, in milliseconds since 1970. */
  readonly deadline?: number;
  /** Set if a node of another data centre answered at `local-quorum`: that data centre, and the size of its local quorum. */
  readonly elsewhere?: { readonly centre: string; readonly quorum: number };
  readonly value?: Uint8Array;
  /** The sum after an increment. */
  readonly count?: number;
  /** What an atomic read found, in the order of its keys. */
  readonly entries?: readonly Pick<OperationResult, 'version' | 'value'>[];
  /** In a keyspace with siblings: all values that a read found, and the context that replaces them. */
  readonly values?: readonly Uint8Array[];
  readonly context?: Uint8Array;
  /** True if the receipt says `strict`. Default: true. */
  readonly strict?: boolean;
  /** True if enough owners hold the result of this read that no later read returns an older version. Default: true. */
  readonly lasting?: boolean;
}

/** Formats a result for the trace: everything but its value, and the fingerprints of siblings. */
export function describeAnswer(id: string, { outcome, version, winner, values = [] }: OperationResult): string {
  const versions = [version, winner].map((named) => (named === undefined ? '-' : formatVersion(named)));
  return [id, outcome, ...versions, ...values.map(fingerprint)].join(' ');
}

/** The meaning of a reply: the operation has ended, or this try has failed. */
export type ReplyMeaning =
  | { readonly type: 'ended'; readonly result: OperationResult }
  /** The coordinator did not apply the write and never will, or could not read. */
  | { readonly type: 'refused' }
  /** The coordinator refused the stamp of the write as too far ahead. */
  | { readonly type: 'ahead' }
  /** The write may have happened. */
  | { readonly type: 'in-doubt'; readonly version: Version | undefined }
  /** This try did nothing, and the cluster no longer knows if an earlier try of the same write was applied. */
  | { readonly type: 'forgotten' };

export function meaningOf(reply: Message, versionOf: (meta: Uint8Array) => Version): ReplyMeaning {
  switch (reply.type) {
    case 'write-reply':
      return writeMeaning(reply);
    case 'change-reply':
      return changeMeaning(reply);
    case 'atomic-change-reply':
      if (reply.outcome !== 'conflict') return changeMeaning({ ...reply, type: 'change-reply' });
      return { type: 'ended', result: { outcome: 'conflict', version: undefined } };
    case 'atomic-read-reply': {
      const entries = reply.entries.map(({ meta, value }) => {
        return { version: meta && versionOf(meta), ...(value && { value: copyBytes(value) }) };
      });
      return { type: 'ended', result: { outcome: 'found', version: undefined, entries } };
    }
    case 'get-reply': {
      const { mode, repairs } = reply.receipt;
      const counted = { strict: mode === 'strict', lasting: repairs.held >= repairs.needed };
      const version = reply.meta === undefined ? undefined : versionOf(reply.meta);
      if (reply.found === 'absent') return { type: 'ended', result: { outcome: 'absent', version, ...counted } };
      const value = reply.value ?? new Uint8Array(0);
      return { type: 'ended', result: { outcome: 'found', version, value: copyBytes(value), ...counted } };
    }
    case 'siblings': {
      const values = reply.siblings.map(({ value }) => copyBytes(value));
      const outcome = values.length === 0 ? 'absent' : 'found';
      const { context, receipt, version } = reply;
      const result = { outcome, version, values, strict: receipt.mode === 'strict' } as const;
      return { type: 'ended', result: { ...result, ...(context !== undefined && { context: copyBytes(context) }) } };
    }
    case 'error':
      return { type: reply.code === 'STAMP_TOO_FAR_AHEAD' ? 'ahead' : 'refused' };
    case 'read-failed':
      return { type: 'refused' };
    default:
      throw new TypeError(`a client is never sent ${reply.type}`);
  }
}

function changeMeaning(reply: Extract<Message, { type: 'change-reply' }>): ReplyMeaning {
  switch (reply.outcome) {
    case 'applied': {
      const { outcome, version, count } = reply;
      return { type: 'ended', result: { outcome, version, ...(count !== undefined && { count }) } };
    }
    case 'conflict':
      return { type: 'ended', result: { outcome: reply.outcome, version: reply.version } };
    case 'unavailable':
      return { type: 'refused' };
    case 'unknown':
      return reply.reason === 'forgotten' ? { type: 'forgotten' } : { type: 'in-doubt', version: undefined };
  }
}

function writeMeaning(reply: Extract<Message, { type: 'write-reply' }>): ReplyMeaning {
  const { outcome, version, winner, receipt } = reply;
  const strict = receipt.mode === 'strict';
  switch (outcome) {
    case 'applied':
    case 'superseded':
      return { type: 'ended', result: { outcome, version, strict, ...(winner !== undefined && { winner }) } };
    case 'rejected':
      return { type: 'refused' };
    case 'unknown':
      return { type: 'in-doubt', version };
  }
}
