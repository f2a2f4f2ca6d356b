/**
 * A node no longer knows the keyspace id of a request, and the request has certainly changed nothing. The keyspace may
 * have been dropped and created again under the same name. Callers never see this error.
 */
import { KvError } from '../values/errors.ts';

export class KeyspaceGone extends Error {
  override readonly name = 'KeyspaceGone';
  readonly keyspaceId: number;

  constructor(keyspaceId: number, cause: KvError) {
    super(cause.message, { cause });
    this.keyspaceId = keyspaceId;
  }

  /** Returns the error for the caller, with the keyspace's name in place of its id. */
  named(keyspace: string): KvError {
    const message = `there is no keyspace ${JSON.stringify(keyspace)} any more`;
    return new KvError('UNKNOWN_KEYSPACE', message, { cause: this.cause });
  }
}

/** Turns a node's UNKNOWN_KEYSPACE into KeyspaceGone, and returns any other error as it is. */
export function goneOr(error: unknown, keyspaceId: number): unknown {
  const isGone = error instanceof KvError && error.code === 'UNKNOWN_KEYSPACE';
  return isGone ? new KeyspaceGone(keyspaceId, error) : error;
}
