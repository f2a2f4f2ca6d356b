/**
 * Decides what a flush or compaction keeps of an entry. An expired entry becomes a tombstone with the same meta. A
 * tombstone with meta lets `decide` reject older versions, so it keeps its meta until the purge rules release its
 * version. A tombstone without meta stays until no older data is left for it to hide.
 */

import { compareRange } from '../base/bytes.ts';
import { rangeCovering } from '../entries/key-ranges.ts';
import type { VersionedEntry } from '../entries/versioned-entry.ts';
import type { Disposal, PurgeRules } from '../ports/job.ts';

const NO_META: Uint8Array = new Uint8Array(0);

export interface Tombstone extends VersionedEntry {
  readonly value: undefined;
}

/** Returns the entry to write, which is the same object if unchanged, or `undefined` to drop it. */
export function disposed<E extends VersionedEntry>(entry: E, disposal: Disposal): E | Tombstone | undefined {
  const { key, meta, deadline, value } = entry;
  if (value !== undefined && (deadline === 0 || deadline > disposal.now)) return entry;
  if (meta.length > 0 && !mayBePurged(key, meta, disposal.purge)) {
    return value === undefined ? entry : { key, meta, deadline, value: undefined };
  }
  if (disposal.oldest) return undefined;
  const isPlain = value === undefined && meta.length === 0 && deadline === 0;
  return isPlain ? entry : { key, meta: NO_META, deadline: 0, value: undefined };
}

function mayBePurged(key: Uint8Array, meta: Uint8Array, { versionAt, rules }: PurgeRules): boolean {
  const end = versionAt.offset + versionAt.length;
  if (meta.length < end) return false;
  const rule = rangeCovering(rules, key);
  return rule !== undefined && compareRange(meta, versionAt.offset, end, rule.upTo) <= 0;
}
