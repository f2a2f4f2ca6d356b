/** Looks up a key in one version of the store, ignoring entries that are newer than a given sequence. */

import { copyBytes } from '../base/bytes.ts';
import { checkBytes } from '../base/check-arguments.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';
import { hashKey } from '../entries/key-hash.ts';
import { detached, type FoundEntry } from '../entries/versioned-entry.ts';
import type { ReadFrom } from '../io/read-queue.ts';
import { RANGE_DELETED, UNKNOWN } from '../memtable/memtable.ts';
import type { Run } from '../sorted-run/run.ts';
import type { StoreVersion } from '../store/store-version.ts';

/** The memtables have no entry for the key, so the runs must be searched. */
export const ASK_RUNS: unique symbol = Symbol('ask runs');

/**
 * Returns the newest entry of a key, even a tombstone, or `undefined` if there is none or a range deleted it. Throws
 * `INVALID_ARGUMENT` if the key is not a byte string. The caller must hold the version until a returned promise
 * settles.
 */
export function findEntry(
  version: StoreVersion,
  key: Uint8Array,
  upTo: number,
  from: ReadFrom,
): MaybePromise<FoundEntry | undefined> {
  checkBytes('key', key);
  const hash = hashKey(key);
  const entry = findInMemtables(version, key, hash, upTo);
  return entry === ASK_RUNS ? findInRuns(version.runs, key, hash, from) : entry;
}

export function findInMemtables(
  { memtables }: StoreVersion,
  key: Uint8Array,
  hash: number,
  upTo: number,
): FoundEntry | undefined | typeof ASK_RUNS {
  for (let i = 0; i < memtables.length; i++) {
    const memtable = memtables[i] as (typeof memtables)[number];
    const entry = memtable.find(key, hash, upTo);
    if (entry === RANGE_DELETED) return undefined;
    if (entry !== UNKNOWN) {
      const { entries } = memtable;
      return { key, meta: entries.meta(entry), deadline: entries.deadline(entry), value: entries.value(entry) };
    }
  }
  return ASK_RUNS;
}

/** A synchronous result points into the cache and is valid until the next lookup. A promise resolves to a copy. */
export function findInRuns(
  runs: readonly Run[],
  key: Uint8Array,
  hash: number,
  from: ReadFrom,
): MaybePromise<FoundEntry | undefined> {
  for (let i = 0; i < runs.length; i++) {
    const run = runs[i] as Run;
    const entry = run.find(key, hash, from);
    if (entry instanceof Promise) return findAfter(entry, runs.slice(i), copyBytes(key), hash, from);
    if (entry !== undefined) return entry;
    if (run.description.ranges > 0 && run.deletedByRange(key)) return undefined;
  }
  return undefined;
}

/** Continues the search after `finding`, the pending lookup in the first run. */
async function findAfter(
  finding: Promise<FoundEntry | undefined>,
  [run, ...older]: readonly Run[],
  key: Uint8Array,
  hash: number,
  from: ReadFrom,
): Promise<FoundEntry | undefined> {
  const entry = await finding;
  if (entry !== undefined || run?.deletedByRange(key) === true) return entry;
  return detached(findInRuns(older, key, hash, from));
}
