import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';

/** Returns the SHA-256 in hexadecimal digits. */
export async function digestOf(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256');
  for await (const piece of pieces) hash.update(piece);
  return hash.digest('hex');
}

/** Returns undefined if the file is missing, or cannot be read. */
export async function digestOfFile(path: string, stopped?: AbortSignal): Promise<string | undefined> {
  try {
    return await digestOf(createReadStream(path, { highWaterMark: 1024 * 1024, signal: stopped }));
  } catch (error) {
    stopped?.throwIfAborted();
    if (['ENOENT', 'EIO', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}
