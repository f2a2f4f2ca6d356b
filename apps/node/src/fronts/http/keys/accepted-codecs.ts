/** Reads `Accept-Encoding`, so that a `GET` can send a value as it is stored. */
import type { IncomingMessage } from 'node:http';
import { valueCodecs } from '@kv/wire/internal';
import { parseAccept } from 'hono/utils/accept';

const zstd = [valueCodecs.zstd];

/**
 * Only a client that names `zstd` first gets it. HTTP libraries append `zstd` by themselves, and their programs do not expect it: they
 * read the raw body, or pass the decoded body on with its headers. `HEAD` is how clients ask for the length of a value, so it describes
 * the value itself.
 */
export function acceptedCodecs({ method, headers }: IncomingMessage): readonly number[] | undefined {
  const first = headers['accept-encoding']?.split(',', 1)[0]?.toLowerCase();
  if (method !== 'GET' || first?.includes('zstd') !== true) return undefined;
  return parseAccept(first).some(({ type, q }) => type === 'zstd' && q > 0) ? zstd : undefined;
}
