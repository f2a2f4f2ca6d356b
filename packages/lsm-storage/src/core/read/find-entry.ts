/** A lookup in a version as of a sequence. */

import { copyBytes } from '../base/bytes.ts';
import { checkBytes } from '../base/check-arguments.ts';
import type { MaybePromise } from '../base/maybe-promise.ts';
import { hashKey } from '../entries/key-hash.ts';
import { detached, type FoundEntry } from '../entries/versioned-entry.ts';
import type { ReadFrom } from '../io/read-queue.ts';
import { RANGE_DELETED, UNKNOWN } from '../memtable/memtable.ts';
import type { SortedRun } from '../sorted-run/sorted-run.ts';
import type { StoreVersion } from '../store/store-version.ts';

/** The memtables know nothing of the key, so the runs decide. */
export const ASK_RUNS: unique symbol = Symbol('ask runs');

/**
 * The newest entry of a key, tombstones included; `undefined`: nothing is known of it, or a range deleted it. Throws
 * `INVALID_ARGUMENT` for a key that is no byte string. The caller must hold the version until a promise has settled.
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

/** An entry that is returned within the call lies in the cache, until the next lookup. One that a promise brings has its own memory. */
export function findInRuns(
  runs: readonly SortedRun[],
  key: Uint8Array,
  hash: number,
  from: ReadFrom,
): MaybePromise<FoundEntry | undefined> {
  for (let i = 0; i < runs.length; i++) {
    const run = runs[i] as SortedRun;
    const entry = run.find(key, hash, from);
    if (entry instanceof Promise) return findAfter(entry, runs.slice(i), copyBytes(key), hash, from);
    if (entry !== undefined) return entry;
    if (run.description.ranges > 0 && run.deletedByRange(key)) return undefined;
  }
  return undefined;
}

/** `finding`: the lookup in the first of the runs. */
async function findAfter(
  finding: Promise<FoundEntry | undefined>,
  [run, ...older]: readonly SortedRun[],
  key: Uint8Array,
  hash: number,
  from: ReadFrom,
): Promise<FoundEntry | undefined> {
  const entry = await finding;
  if (entry !== undefined || run?.deletedByRange(key) === true) return entry;
  return detached(findInRuns(older, key, hash, from));
}
