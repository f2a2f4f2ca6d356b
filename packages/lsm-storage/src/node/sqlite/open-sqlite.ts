/** Opens SQLite databases, and explains why better-sqlite3 cannot be used. */

import Database from 'better-sqlite3';
import { StorageError } from '../../core/base/errors.ts';
import { isLoadFailure, nativeFailure } from '../system/native-failure.ts';
import type { SqliteDatabase } from './sqlite-manifest.ts';

/** @param source a path, `:memory:`, or the bytes of a database to be held in memory */
export function openSqlite(...[source, options]: ConstructorParameters<typeof Database>): SqliteDatabase {
  // An override can force version 12, which can abort the process (nodejs/node#65446). Version 13 added `explain`.
  if (!('explain' in Database.prototype)) {
    const advice = 'remove it from the overrides or resolutions of your project, and install again';
    throw new StorageError('IO_ERROR', `better-sqlite3 must have version 13 or later: ${advice}`);
  }
  try {
    return new Database(source, options);
  } catch (cause) {
    throw isLoadFailure(cause) ? nativeFailure('better-sqlite3', cause) : cause;
  }
}
