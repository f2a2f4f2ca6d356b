/** Opens SQLite databases, and avoids the two ways in which better-sqlite3 can end the process. */

import Database from 'better-sqlite3';
import { StorageError } from '../../core/base/errors.ts';
import { isLoadFailure, nativeFailure } from '../system/native-failure.ts';
import type { SqliteDatabase } from './sqlite-manifest.ts';

type NativeMethod = (...values: unknown[]) => object;

/** The compiled object inside a database of better-sqlite3 12. These two methods return other compiled objects. */
interface NativeDatabase {
  prepare: NativeMethod;
  backup: NativeMethod;
}

const KEPT = Symbol.for('@kv/lsm-storage.keptObjects');

/** @param source a path, `:memory:`, or the bytes of a database to be held in memory */
export function openSqlite(...[source, options]: ConstructorParameters<typeof Database>): SqliteDatabase {
  const node = Number.parseInt(process.versions.node, 10);
  // Version 13 added `explain`. Testing for that method loads no compiled code, and works in a bundle.
  const isVersion12 = !('explain' in Database.prototype);
  // Version 13 declares Node 22, so npm installs it there. But Node has Node-API 10 only from 22.14 and 23.6 on.
  if (!isVersion12 && Number(process.versions.napi) < 10) {
    const advice = 'it needs Node-API 10, so use Node 22.14, 24 or newer, or pin better-sqlite3 to version 12';
    throw new StorageError('IO_ERROR', `better-sqlite3 13 crashes Node ${process.versions.node}: ${advice}`);
  }
  try {
    const database = new Database(source, options);
    if (isVersion12 && node > 20) keepNativeObjects(database);
    return database;
  } catch (cause) {
    throw isLoadFailure(cause) ? nativeFailure('better-sqlite3', cause) : cause;
  }
}

/**
 * If version 12 was compiled against the headers of Node 24.19 or later, the process aborts when V8 collects one of
 * its objects while no JavaScript runs (nodejs/node#65446). The headers cannot be told from here, so every Node after
 * 20 keeps these objects until its thread ends. A closed database leaves about 13 kB, and commits add nothing.
 */
function keepNativeObjects(database: Database): void {
  const [handle = KEPT] = Object.getOwnPropertySymbols(database);
  const native = Reflect.get(database, handle) as NativeDatabase;
  // The compiled class outlives this module, which test runners load once for each file.
  const kept = ((native.constructor as { [KEPT]?: object[] })[KEPT] ??= []);
  kept.push(native);
  // `pragma`, `transaction` and `backup` make objects that their callers never see.
  for (const name of ['prepare', 'backup'] as const) {
    const make = native[name].bind(native);
    native[name] = (...values) => {
      const made = make(...values);
      kept.push(made);
      return made;
    };
  }
}
