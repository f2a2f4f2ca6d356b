/**
 * Keyspaces with siblings: what a coordinator asks of the owner that gives a write its dot, and what a client asks of a
 * coordinator. A context travels as a client carries it, see `siblings/sibling-context.ts`.
 */
import type { Receipt, Version } from '@kv/quorum';
import { shortBytes, text } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, optional, struct, trailing } from '../layout/composites.ts';
import { type Content, content, key, version } from '../layout/fields.ts';
import { decode, encode } from '../layout/layout.ts';
import { boolean, choice, u16, u48, u8 } from '../layout/scalars.ts';
import { maxContextBytes } from '../siblings/sibling-context.ts';
import { receipt } from './receipt.ts';

export type SiblingContent = Content;

/** To an owner of the key: make this write, with a dot of yours, durable on W owners. */
export interface SiblingWriteRequest {
  readonly type: 'sibling-write';
  readonly partition: number;
  /** 1 to 4096 bytes. */
  readonly key: Uint8Array;
  /** The write's id, the same for each try. */
  readonly version: Version;
  /** What the writer had read; absent: nothing, and then nothing is replaced. */
  readonly context?: Uint8Array;
  /** Absent: deletes what the context covers. */
  readonly content?: SiblingContent;
  /** Owners that must be durable. */
  readonly w: number;
  /** Milliseconds since 1970 until when the value lives. Only to members with the feature `mortalSiblings`. */
  readonly deadline?: number;
}

export interface SiblingWriteReply {
  readonly type: 'sibling-write-reply';
  /** `unknown` for all that may have happened. */
  readonly outcome: 'applied' | 'rejected' | 'unknown';
  /** The write's id. */
  readonly version: Version;
  /** How many siblings the key has, as the owner that gave the dot knows; of an applied write. */
  readonly siblings?: number;
  /** Stable code of a rejected or unknown outcome, at most 64 bytes. */
  readonly reason?: string;
  readonly receipt: Receipt;
}

/** A client reads all siblings of a key. Answered by `siblings`, `read-failed` or `error`. */
export interface GetSiblings {
  readonly type: 'get-siblings';
  /** 1 to 4096 bytes. */
  readonly key: Uint8Array;
  /** Replicas that must answer; the keyspace's default if absent. */
  readonly r?: number;
  /** Whether the answer is to tell deadlines. Only to nodes with the feature `mortalSiblings`. */
  readonly deadlines?: boolean;
}

export interface FoundSibling extends SiblingContent {
  /** The id of the write that stored it. */
  readonly version: Version;
}

/** What a key has. */
export interface FoundSiblings {
  /** In the order of their versions. None: the key is deleted, or was never written. At most 1024. */
  readonly siblings: readonly FoundSibling[];
  /** To be passed back by who replaces them; absent where the key was never written. */
  readonly context?: Uint8Array;
  /** Of each sibling, in milliseconds since 1970; 0: it lives for ever. Where it was asked for, and one has a deadline. */
  readonly deadlines?: readonly number[];
}

export interface Siblings extends FoundSiblings {
  readonly type: 'siblings';
  /** The highest write id known of the key; absent where it was never written. */
  readonly version?: Version;
  readonly receipt: Receipt;
}

/** A client writes beside what its context does not cover. Answered by `write-reply` or `error`. */
export interface PutSibling {
  readonly type: 'put-sibling';
  /** 1 to 4096 bytes. */
  readonly key: Uint8Array;
  /** Stamped by the client so that a retry is the same write; the cluster stamps if absent. */
  readonly version?: Version;
  readonly context?: Uint8Array;
  /** Absent: deletes what the context covers. */
  readonly content?: SiblingContent;
  /** Replicas that must acknowledge; the keyspace's default if absent. */
  readonly w?: number;
  /** How long the value lives; the keyspace's default if absent. Only to nodes with the feature `mortalSiblings`. */
  readonly expiry?: SiblingExpiry;
  /**
   * True if this node may have received the write before. The node then makes the write itself or refuses it. Needs `expiry`, which may be
   * empty. Only to nodes with the feature `siblingRetries`.
   */
  readonly retry?: boolean;
}

/** As `ttlMs` and `deadline` of `put`. */
export interface SiblingExpiry {
  readonly ttlMs?: number;
  readonly deadline?: number;
}

export type SiblingMessage = SiblingWriteRequest | SiblingWriteReply | GetSiblings | Siblings | PutSibling;

const context = optional(shortBytes(1, maxContextBytes));
const given = optional(struct<Content>(content));
const found = list(struct<FoundSibling>({ version, ...content }), 1024);
const deadlines = trailing(list(u48, 1024));

const foundSiblings = struct<FoundSiblings>({ siblings: found, context, deadlines });

/** What a scan tells of a key in the place of its value. @throws WireError MALFORMED */
export function encodeFoundSiblings(value: FoundSiblings): Uint8Array<ArrayBuffer> {
  return encode(foundSiblings, value);
}

/** Byte fields are views of `bytes`. @throws WireError MALFORMED */
export function decodeFoundSiblings(bytes: Uint8Array): FoundSiblings {
  return decode(foundSiblings, bytes);
}

const outcome = choice<SiblingWriteReply['outcome']>({ applied: 1, rejected: 3, unknown: 4 });
const reason = optional(text(64));
const expiry = trailing(struct<SiblingExpiry>({ ttlMs: optional(u48), deadline: optional(u48) }));
const retry = trailing(boolean);

export const siblingMessages: MessageLayouts<SiblingMessage> = {
  'sibling-write': [60, { partition: u16, key, version, context, content: given, w: u8, deadline: trailing(u48) }],
  'sibling-write-reply': [61, { outcome, version, siblings: optional(u16), reason, receipt }],
  'get-siblings': [62, { key, r: optional(u8), deadlines: trailing(boolean) }],
  siblings: [63, { version: optional(version), siblings: found, context, receipt, deadlines }],
  'put-sibling': [64, { key, version: optional(version), context, content: given, w: optional(u8), expiry, retry }],
};
