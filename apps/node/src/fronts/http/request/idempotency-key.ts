/**
 * The header `Idempotency-Key`: all attempts with the same key make the change once. Clients that follow the header's
 * draft put it in quotes, as a structured field (RFC 9651).
 */
import type { IncomingMessage } from 'node:http';
import type { Version } from '@kv/quorum';
import { changeIdMs } from '@kv/wire/internal';
import { Problem } from '../../../base/problem-details.ts';

/** Returns the `Idempotency-Key` in lowercase: the same UUID can be written in both cases (RFC 9562 §4). */
export function idempotencyKey({ headers }: IncomingMessage): string | undefined {
  const given = headers['idempotency-key'];
  const text = typeof given === 'string' ? given : given?.join();
  return text?.replace(/^"(.*)"$/, '$1').toLowerCase();
}

/** Returns the stamp of a change: a version 7 UUID has a time and is unique. @throws Problem INVALID_PARAMETER */
export function operationIn(incoming: IncomingMessage): Version | undefined {
  const id = idempotencyKey(incoming);
  if (id === undefined) return undefined;
  const ms = changeIdMs(id);
  if (ms !== undefined) return { ms, counter: 0, actor: id.replaceAll('-', '') };
  throw new Problem('INVALID_PARAMETER', 'Idempotency-Key must be a UUID of version 7');
}
