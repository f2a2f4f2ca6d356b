/**
 * Recognises the directory of another database. It would open as an empty store, and LevelDB would later delete our
 * commit log, whose names resemble its own.
 */

import { StorageError } from '../base/errors.ts';
import { MANIFEST_FILE } from './file-names.ts';

/** A directory belongs to a database if each of its patterns matches a file name. */
const SIGNATURES: Readonly<Record<string, readonly RegExp[]>> = {
  'LevelDB, RocksDB or Pebble': [/^MANIFEST-\d{6,}$/, /^(CURRENT|LOCK|\d{6,9}\.(log|ldb|sst))$/],
  LMDB: [/^data\.mdb$/],
  Badger: [/^MANIFEST$/, /^\d{6}\.vlog$/],
  WiredTiger: [/^WiredTiger\.wt$/],
  PostgreSQL: [/^PG_VERSION$/],
};

/**
 * A directory with our manifest is always accepted.
 * @param names the entries of the directory
 * @throws StorageError UNSUPPORTED_FORMAT
 */
export function refuseForeignStore(directory: string, names: readonly string[]): void {
  if (names.includes(MANIFEST_FILE)) return;
  for (const [database, patterns] of Object.entries(SIGNATURES)) {
    if (!patterns.every((pattern) => names.some((name) => pattern.test(name)))) continue;
    const found = `${directory} holds a database of ${database}, which this engine cannot read`;
    throw new StorageError('UNSUPPORTED_FORMAT', `${found}: choose a new directory, and copy the entries into it`);
  }
}
