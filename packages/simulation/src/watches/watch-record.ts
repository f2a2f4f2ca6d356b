/** Records what watchers received, in virtual time. */
import type { Version } from '@kv/quorum';
import type { KeyState } from '@kv/wire';
import { fingerprint, textOf } from '../history/fingerprint.ts';

export interface WatchedValue {
  /** The fingerprint of its bytes. */
  readonly value: string;
  readonly version: Version;
  /** The expiry time, in milliseconds since 1970. */
  readonly deadline: number | undefined;
}

export interface StateStep {
  readonly type: 'state';
  readonly at: number;
  readonly key: string;
  /** Empty if the key has no value. */
  readonly values: readonly WatchedValue[];
}

export interface JournalledWrite {
  readonly key: string;
  readonly version: Version;
}

export type WatchStep =
  | StateStep
  /** The watcher drops its cached values, and gets a new listing of its keys. */
  | { readonly type: 'reset'; readonly at: number }
  /** A node has told a watcher without a listing that changes may be missing. */
  | { readonly type: 'skipped'; readonly at: number }
  /** At the end, the journals of the nodes have entries with these versions. No `reset` excuses those writes. */
  | { readonly type: 'journalled'; readonly at: number; readonly entries: readonly JournalledWrite[] }
  /** A node has reset the watcher, although no journal had a gap and no member had left. */
  | { readonly type: 'needless-reset'; readonly at: number }
  /** The watcher has started without a listing. It need not hear of the writes that began earlier. */
  | { readonly type: 'started-now'; readonly at: number }
  /** The watcher must have dropped the values that expired by this time, in milliseconds since 1970. */
  | { readonly type: 'expired'; readonly at: number; readonly byMs: number }
  /** The watcher must know all writes that a majority acknowledged before `since`. With `from`, only writes that began later count. */
  | { readonly type: 'caught-up'; readonly at: number; readonly since: number; readonly from?: number };

export interface WatchRecord {
  readonly id: string;
  readonly keyspaceId: number;
  /** True if it follows a prefix. The watcher of a key also gets its first state if that has no value. */
  readonly isFeed: boolean;
  /** The keys that it watches. */
  readonly keys: readonly string[];
  readonly steps: WatchStep[];
}

export function stateStep({ key, values }: KeyState, at: number): StateStep {
  const watched = values.map(({ value, version, deadline }) => ({
    value: fingerprint(value),
    version,
    deadline,
  }));
  return { type: 'state', at, key: textOf(key), values: watched };
}
