/**
 * The header `Idempotency-Key`: under the same one a change is made once, however often it is tried. Clients that follow the draft
 * of the header write it in quotes, as a string of structured fields (RFC 9651).
 */
import type { IncomingMessage } from 'node:http';
import type { Version } from '@kv/quorum';
import { changeIdMs } from '@kv/wire';
import { Problem } from '../../../base/problem-details.ts';

/** Returns the `Idempotency-Key` in lowercase: the same UUID can be written in both cases (RFC 9562 §4). */
export function idempotencyKey({ headers }: IncomingMessage): string | undefined {
  const given = headers['idempotency-key'];
  const text = typeof given === 'string' ? given : given?.join();
  return text?.replace(/^"(.*)"$/, '$1').toLowerCase();
}

/** The stamp of a change of a key: a UUID of version 7 has the time, and is nobody else's. @throws Problem INVALID_PARAMETER */
export function operationIn(incoming: IncomingMessage): Version | undefined {
  const id = idempotencyKey(incoming);
  if (id === undefined) return undefined;
  const ms = changeIdMs(id);
  if (ms !== undefined) return { ms, counter: 0, actor: id.replaceAll('-', '') };
  throw new Problem('INVALID_PARAMETER', 'an Idempotency-Key is a UUID of version 7');
}
