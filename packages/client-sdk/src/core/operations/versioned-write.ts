/** Writes in eventual keyspaces: each has a version, by which replicas order it. */
import type { Version } from '@kv/quorum';
import type { Delete, Put, PutSibling } from '@kv/wire';
import type { AttemptFacts } from '../routing/request.ts';
import type { Route } from '../routing/topology-view.ts';
import type { WriteResult } from '../values/receipt.ts';
import { type EncodedValue, plain } from '../values/value.ts';
import { judgeWrite } from './verdict.ts';
import type { Expiry, WriteKind, Written } from './write-request.ts';

export interface VersionedWrite extends Written {
  readonly value: EncodedValue | undefined;
  readonly sloppy: boolean | undefined;
  /** In a keyspace with siblings: names the siblings that the write replaces. */
  readonly context: Uint8Array | undefined;
}

/** The write with the highest version wins. */
export const lastWriteWins: WriteKind<VersionedWrite, WriteResult> = { message: putOrDelete, judge: judgeWrite };

/** A write replaces the siblings that its context names, and becomes a sibling of all others. */
export const siblingWrites: WriteKind<VersionedWrite, WriteResult> = {
  message: putSibling,
  judge: judgeWrite,
  // Pin retries to the replica that creates the sibling. That replica recognises a retry, but another replica would create a second
  // sibling.
  rules: { isPinned: true, adapt: (message, attempt) => siblingAttempt(message as PutSibling, attempt) },
};

function siblingAttempt(message: PutSibling, { isRetry, recognisesRetry }: AttemptFacts): PutSibling {
  // The optional fields are positional, so `retry` needs an `expiry` before it.
  if (isRetry) return { expiry: {}, ...message, retry: true };
  if (recognisesRetry) return message;
  // A write that will not be retried needs no stamp, and without one the node may forward it to any replica.
  const { version: _, ...unstamped } = message;
  return unstamped;
}

function putOrDelete(write: VersionedWrite, version: Version, expiry: Expiry, { needed: w }: Route): Put | Delete {
  const { key, value, sloppy } = write;
  const optional = sloppy === undefined ? expiry : { sloppy, ...expiry };
  if (value === undefined) return { type: 'delete', key, version, w, ...optional };
  return { type: 'put', key, version, w, ...plain(value), ...optional };
}

function putSibling(write: VersionedWrite, version: Version, expiry: Expiry, { needed: w, ttlMs }: Route): PutSibling {
  const { key, value, context } = write;
  const optional = context && { context };
  if (value === undefined) return { type: 'put-sibling', key, version, w, ...optional };
  const { ttlMs: _, ...content } = plain(value);
  return { type: 'put-sibling', key, version, w, content, ...optional, ...siblingExpiry(value, expiry, ttlMs) };
}

/** Returns the expiry field of the message. It is omitted if the value would live for ever without it. */
function siblingExpiry({ ttlMs = 0 }: EncodedValue, { deadline }: Expiry, usualMs: number): Pick<PutSibling, 'expiry'> {
  if (deadline !== undefined) return { expiry: { ttlMs, deadline } };
  return ttlMs > 0 || usualMs > 0 ? { expiry: { ttlMs } } : {};
}
