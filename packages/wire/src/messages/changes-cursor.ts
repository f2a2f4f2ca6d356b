/**
 * The position of a watcher of a prefix. Any member understands it, and clients may store it. A persistent format: see
 * docs/formats/journal.md.
 */
import { shortBytes } from '../layout/byte-strings.ts';
import { list, optional, struct } from '../layout/composites.ts';
import { uuid } from '../layout/fields.ts';
import { u32, u64 } from '../layout/scalars.ts';
import { versionedRecord } from '../layout/versioned.ts';
import type { JournalPosition } from './prefix-watch.ts';
import { withChecksum, withoutChecksum } from './scan-cursor.ts';

export interface MemberPosition extends JournalPosition {
  readonly member: string;
}

export interface ChangesCursor {
  readonly keyspaceId: number;
  /** The epoch since which the keyspace has journals. */
  readonly since: number;
  /** A checksum of the prefix. */
  readonly filter: number;
  /** The epoch in which the listing began. */
  readonly epoch: number;
  /** The member that had left last by that epoch. If another one leaves, its journal is gone. */
  readonly lastFormer?: string;
  /** A member that is not listed is read from its first entry. */
  readonly positions: readonly MemberPosition[];
  /** The cursor of the scan that lists the keys: empty at its start, and absent after its end. */
  readonly listing?: Uint8Array;
}

const record = versionedRecord(
  'a cursor of changes',
  1,
  struct<ChangesCursor>({
    keyspaceId: u32,
    since: u64,
    filter: u32,
    epoch: u64,
    lastFormer: optional(uuid),
    positions: list(struct<MemberPosition>({ member: uuid, journal: u32, position: u64 }), 1024),
    listing: optional(shortBytes(0, 8192)),
  }),
);

export function encodeChangesCursor(cursor: ChangesCursor): Uint8Array<ArrayBuffer> {
  return withChecksum(record.encode(cursor));
}

/** @throws WireError MALFORMED for bytes that are damaged or no such cursor, UNSUPPORTED_VERSION for a later layout */
export function decodeChangesCursor(bytes: Uint8Array): ChangesCursor {
  return record.decode(withoutChecksum(bytes));
}
