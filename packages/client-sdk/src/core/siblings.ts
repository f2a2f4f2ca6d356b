/**
 * Keys on which writes may be concurrent: in a keyspace with the conflict rule `siblings` none of them is lost, and a read finds
 * all that no later write had read.
 */
import { maxContextBytes } from '@kv/wire';
import { fromBase64url, toBase64url } from './base64url.ts';
import { KvError } from './errors.ts';
import type { Key } from './key.ts';
import type { SetOptions } from './options.ts';
import type { Receipt } from './receipt.ts';
import type { Route } from './topology-view.ts';

/** One of the values that a key has. */
export interface Sibling<Value> {
  readonly value: Value;
  /** Names the write that stored it. */
  readonly version: string;
  readonly contentType: string;
  /** Milliseconds since 1970 from which on it is gone; undefined where it lives until it is replaced. */
  readonly expiresAt: number | undefined;
}

export interface SiblingsEntry<Value> {
  readonly key: Key;
  /** In the order of their versions. None: the key is deleted, or was never written. */
  readonly siblings: readonly Sibling<Value>[];
  /** To be passed to the `set` or `delete` that replaces them; undefined where the key was never written. */
  readonly context: string | undefined;
  readonly receipt: Receipt;
}

/** What a read or a scan told of a key. */
export type ReadSiblings<Value> = Pick<SiblingsEntry<Value>, 'key' | 'siblings' | 'context'> &
  Partial<Pick<SiblingsEntry<Value>, 'receipt'>>;

/** Merges two or more values that were written concurrently into one. They are in the order of their versions. */
export type Resolve<Value> = (values: readonly Value[]) => Value;

export function contextText(context: Uint8Array | undefined): string | undefined {
  return context && toBase64url(context);
}

/** @throws KvError INVALID_CONTEXT */
export function contextBytes(context: string | undefined): Uint8Array | undefined {
  if (context === undefined) return undefined;
  const bytes = typeof context === 'string' ? fromBase64url(context) : undefined;
  if (bytes !== undefined && bytes.length > 0 && bytes.length <= maxContextBytes) return bytes;
  throw new KvError('INVALID_CONTEXT', 'pass the context that a read of the key returned');
}

/** @throws KvError RESOLVE */
export function resolved<Value>(resolve: Resolve<Value>, { siblings, ...read }: ReadSiblings<Value>): Value {
  try {
    return resolve(siblings.map(({ value }) => value));
  } catch (cause) {
    const message = "the keyspace's resolve function failed";
    throw new KvError('RESOLVE', message, { siblings, ...read, cause });
  }
}

/** Throws what a reader must not overlook. */
export function unresolved(read: ReadSiblings<unknown>): KvError {
  const message = `the key has ${read.siblings.length} siblings: open the keyspace with a resolve function, or read them with getSiblings`;
  return new KvError('SIBLINGS', message, read);
}

/** What only a keyspace with siblings takes. @throws KvError NOT_SUPPORTED */
export function checkSiblingOptions(
  keyspace: string,
  { conflict }: Pick<Route, 'conflict'>,
  { context }: Pick<SetOptions, 'context'>,
): void {
  if (conflict !== 'siblings' && context !== undefined) {
    throw new KvError('NOT_SUPPORTED', `keyspace ${keyspace} has no siblings, so a write cannot have a context`);
  }
}
