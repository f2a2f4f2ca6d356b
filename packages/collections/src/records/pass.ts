/**
 * One pass over the keys of a collection, which mends each. Writers keep the entries of the
 * records that they write, so one pass makes all indexes whole. It fills new indexes, and it repairs damaged ones.
 *
 * The pass stores its progress, so the next one continues there. Each write of the progress checks the previous one. So a
 * pass notices if a restore has undone its work.
 */
import { isKvError } from '../base/errors.ts';
import type { CatalogState } from '../store/catalog.ts';
import { allRows, type Row } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import { transact } from '../store/transact.ts';
import type { Mended, Obstacle } from './mending.ts';

export interface PassSettings {
  readonly range: { readonly gt: string; readonly lt: string };
  readonly mend: (row: Row) => Promise<Mended>;
  /** The key under which the pass stores its progress. */
  readonly key: string;
  /** How long the progress is kept, in milliseconds; 0: for ever. */
  readonly ttlMs: number;
  /** Stored progress counts only if it was made for the same revision. */
  readonly revision: number | string | undefined;
  /** If true, a resumed pass finally checks the part that it skipped, because that part may have been damaged since. */
  readonly wrapsAround?: boolean;
  /** The pass returns at most this many obstacles. It ends when it has found them, unless `mustGoOn` returns true. */
  readonly maxObstacles: number;
  readonly mustGoOn?: () => boolean;
  /** How many pages without a change the pass reads before it stores its progress. Default 1. */
  readonly pagesBetweenSaves?: number;
}

export interface PassResult extends Mended {
  /** The version of the progress. Undefined if the pass was interrupted. */
  readonly version: string | undefined;
}

/** All entries and records up to the key `after` are mended. */
interface Progress extends Pick<PassSettings, 'revision'> {
  readonly after: string;
}

/** A higher value completes an index sooner. A lower one slows other calls less. */
export const concurrency = 8;

/**
 * Runs work while no other program holds the lock with this key.
 * @param work gets the present catalog, and a signal that aborts when the lock is lost
 */
export async function underLock<Result>(
  store: Store,
  key: string,
  work: (catalog: CatalogState, lost: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const lock = await store.keyspace.lock(key, { signal: store.closed });
  try {
    // Unlike a plain read, a transaction also mends the guards after an import.
    return await work(await transact(store, (attempt) => attempt.catalog()), lock.signal);
  } finally {
    await lock.release();
  }
}

/** The stored progress stops before the first faulty record, so that the next pass checks that record again. */
export async function pass(store: Store, lost: AbortSignal, settings: PassSettings): Promise<PassResult> {
  const { keyspace, closed } = store;
  const { range, mend, key, ttlMs, revision, maxObstacles, mustGoOn, wrapsAround = false } = settings;
  const obstacles: Obstacle[] = [];
  let repaired = 0;
  const save = async (after: string, ifMatch: string | undefined): Promise<string> => {
    const options = { ttlMs, ifMatch, ifAbsent: ifMatch === undefined };
    return (await keyspace.set(key, { revision, after } satisfies Progress, options)).version;
  };
  try {
    const entry = await keyspace.getEntry(key);
    const stored = entry.found ? (entry.value as Progress) : undefined;
    const first = range.gt;
    // A fill of release 0.12.0 begins at the entries, which lie before the range.
    const start = stored !== undefined && stored.revision === revision && stored.after > first ? stored.after : first;
    const pages = async function* (): AsyncGenerator<readonly Row[]> {
      yield* allRows(store, { range: { ...range, gt: start } });
      if (wrapsAround && start !== first) yield* allRows(store, { range: { gt: first, lte: start } });
    };
    let version = await save(start, entry.found ? entry.version : undefined);
    let unsavedPages = 0;
    for await (const rows of pages()) {
      const repairedBefore = repaired;
      for (let at = 0; at < rows.length; at += concurrency) {
        if (lost.aborted || closed.aborted) return { repaired, obstacles, version: undefined };
        for (const each of await Promise.all(rows.slice(at, at + concurrency).map(mend))) {
          repaired += each.repaired;
          obstacles.push(...each.obstacles.slice(0, maxObstacles - obstacles.length));
        }
        if (obstacles.length >= maxObstacles && mustGoOn?.() !== true) return { repaired, obstacles, version };
      }
      const last = rows.at(-1);
      unsavedPages += 1;
      const isWorthSaving = repaired > repairedBefore || unsavedPages >= (settings.pagesBetweenSaves ?? 1);
      if (obstacles.length > 0 || last === undefined || !isWorthSaving) continue;
      version = await save(last.key, version);
      unsavedPages = 0;
    }
    return { repaired, obstacles, version };
  } catch (error) {
    // A restore that replaces the keyspace invalidates the pass's cursor as well as its progress.
    const isUndone = isKvError(error, 'CONFLICT') || isKvError(error, 'INVALID_CURSOR');
    if (isUndone) return { repaired, obstacles, version: undefined };
    throw error;
  }
}
