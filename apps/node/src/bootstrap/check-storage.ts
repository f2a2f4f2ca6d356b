import { readdir } from 'node:fs/promises';
import { ZstdCodec } from '@kv/lsm-storage';
import { refuseForeignStore } from '@kv/lsm-storage/internal';

/**
 * Fails if Zstandard does not load, or if the directory holds another database. Call it before the node writes a file
 * or asks to join a cluster. Later steps report a directory that is missing or unreadable.
 * @throws StorageError
 */
export async function checkStorage(directory: string): Promise<void> {
  new ZstdCodec();
  refuseForeignStore(directory, await readdir(directory).catch(() => []));
}
