import { sameVersion } from '@kv/quorum';
import { decodeRegisterMeta, type KeySignal, versionOfMeta } from '@kv/wire';
import { isSiblingSetMeta } from '@kv/wire/internal';
import type { RangeRecords } from '../ranges/range-records.ts';

/**
 * Returns the signal for a new record. Two kinds of record can change without a new version: a set may gain an older sibling, and a
 * register's value becomes a deletion when it expires.
 * @param before the meta of the record that it replaces
 */
export function signalOf(key: Uint8Array, records: RangeRecords, meta: Uint8Array, before?: Uint8Array): KeySignal {
  if (!records.areRegisters) return { key, version: versionOfMeta(meta), isExact: !isSiblingSetMeta(meta) };
  const { version, deleted } = decodeRegisterMeta(meta);
  // An intent or a refused condition rewrites a tombstone. Only the signal of the removal itself may lead to a `delete`.
  const earlier = deleted && before?.length ? decodeRegisterMeta(before) : undefined;
  return { key, version, isExact: !deleted || (earlier?.deleted === true && sameVersion(earlier.version, version)) };
}
