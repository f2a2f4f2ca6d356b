/** Finds the entry that `decide` sees: the newest one of its key, even if it is not acknowledged yet. */

import { copyBytes } from '../base/bytes.ts';
import { andThen, type MaybePromise } from '../base/maybe-promise.ts';
import type { FoundEntry } from '../entries/versioned-entry.ts';
import type { ReadFrom } from '../io/read-queue.ts';
import type { Run } from '../sorted-run/run.ts';
import type { StoreVersion } from '../store/store-version.ts';
import { ASK_RUNS, findEntry, findInMemtables, findInRuns } from './find-entry.ts';
import { readValue } from './read-value.ts';

export interface PresentEntry {
  /** A copy of the entry's meta. */
  readonly meta: Uint8Array;
  readonly deadline: number;
  readonly isTombstone: boolean;
  /** The value if `needsValue` was set and the entry came from a run. Otherwise `presentValue` reads it on demand. */
  readonly value: Uint8Array | undefined;
}

/** The result of reading a key from a list of runs. It is valid until the runs of the store change. */
export interface RunsRead {
  readonly runs: readonly Run[];
  readonly entry: PresentEntry | undefined;
}

export interface EntrySearch {
  readonly key: Uint8Array;
  readonly hash: number;
  readonly needsValue: boolean;
  readonly from: ReadFrom;
}

/**
 * Returns the entry, or a promise of a read from the runs. After a promise, call again with its result as `read`: the
 * key may have been written, and even flushed, meanwhile.
 */
export function presentEntry(
  version: StoreVersion,
  search: EntrySearch,
  read?: RunsRead,
): PresentEntry | undefined | Promise<RunsRead> {
  const { runs } = version;
  const newest = findInMemtables(version, search.key, search.hash, Infinity);
  if (newest !== ASK_RUNS) return newest && presentOf(newest);
  if (read?.runs === runs) return read.entry;
  const found = findInRuns(runs, search.key, search.hash, search.from);
  if (found === undefined) return undefined;
  const entry = andThen(found, (each) => each && withValue(each, version, search));
  return entry instanceof Promise ? version.heldDuring(entry).then((each) => ({ runs, entry: each })) : entry;
}

/** Returns the entry's value. Reads it synchronously if `presentEntry` has not loaded it. */
export function presentValue(version: StoreVersion, key: Uint8Array, entry: PresentEntry): Uint8Array | undefined {
  if (entry.value !== undefined) return entry.value;
  // Look the key up again, because other lookups may have reused the entry's memory. This is rare: few callers need the value.
  const found = findEntry(version, key, Infinity, 'disk') as FoundEntry | undefined;
  return readValue(found?.value, version, 'disk');
}

function presentOf({ meta, deadline, value }: FoundEntry): PresentEntry {
  return { meta: copyBytes(meta), deadline, isTombstone: value === undefined, value: undefined };
}

function withValue(
  found: FoundEntry,
  version: StoreVersion,
  { needsValue, from }: EntrySearch,
): MaybePromise<PresentEntry> {
  const entry = presentOf(found);
  return needsValue ? andThen(readValue(found.value, version, from), (value) => ({ ...entry, value })) : entry;
}
