/** A client's request for a page of a scan, and the reply. */
import type { ByteReader } from '../bytes/byte-reader.ts';
import type { ByteWriter } from '../bytes/byte-writer.ts';
import { longBytes, shortBytes } from '../layout/byte-strings.ts';
import { list, type MessageLayouts, optional, struct, trailing, withFiller } from '../layout/composites.ts';
import { key, meta } from '../layout/fields.ts';
import type { Layout } from '../layout/layout.ts';
import { boolean, choice, constant, u16, u8 } from '../layout/scalars.ts';
import { type Draft, has, isGiven, readItems, straight, type StraightLayout, writeItems } from '../layout/straight.ts';
import { boundsFields as bounds, type ScanBounds, type ScanOrder } from './scan-bounds.ts';
import { maxScanCursorBytes } from './scan-cursor.ts';
import { type Segment, segment } from './segment.ts';

/** The maximum number of entries in a page, and in an owner's reply. */
export const maxScanEntries = 1024;

export interface ScannedEntry {
  readonly key: Uint8Array;
  /** The record meta, or the register meta if an owner lists a strong keyspace. */
  readonly meta: Uint8Array;
  /** The value, compressed as the meta says, or the register's content. Absent if only versions were requested. */
  readonly value?: Uint8Array;
}

export interface Scan extends ScanBounds {
  readonly type: 'scan';
  /** Where the previous page ended. */
  readonly cursor?: Uint8Array;
  /** The maximum number of entries, 1 to 1024. */
  readonly limit: number;
  readonly values: boolean;
  /** Owners of each partition that must answer; the keyspace's default if absent. */
  readonly r?: number;
  /** True if the client understands entries with siblings. */
  readonly siblings?: boolean;
  /** If it is absent, the scan goes partition by partition. Requires `siblings`, which precedes it in the frame. */
  readonly order?: ScanOrder;
  /** Requires `siblings`, which precedes it in the frame. */
  readonly segment?: Segment;
}

export interface ScanReply {
  readonly type: 'scan-reply';
  /**
   * Live values only, in the order of the scan; 0 to 1024 of them. In a keyspace with siblings the meta
   * is that of the newest sibling, and the value encodes all of them: see `decodeFoundSiblings`.
   */
  readonly entries: readonly ScannedEntry[];
  /** Where the next page starts; absent at the end. */
  readonly cursor?: Uint8Array;
}

export type ClientScanMessage = Scan | ScanReply;

export const scannedEntry: StraightLayout<ScannedEntry> = straight<ScannedEntry>(
  struct<ScannedEntry>({ key, meta, value: optional(longBytes) }),
  {
    read(from) {
      const entry: Draft<ScannedEntry> = { key: key.read(from), meta: meta.read(from) };
      if (has(from)) entry.value = longBytes.read(from);
      return entry;
    },
    write(to, entry) {
      key.write(to, entry.key);
      meta.write(to, entry.meta);
      if (isGiven(to, entry.value)) longBytes.write(to, entry.value);
    },
  },
);

export const entries: Layout<readonly ScannedEntry[]> = list(scannedEntry, maxScanEntries);
const { read: readEntry, write: writeEntry } = scannedEntry.codec;
export const readEntries = (from: ByteReader): ScannedEntry[] => readItems(from, maxScanEntries, readEntry);
export const writeEntries = (to: ByteWriter, items: readonly ScannedEntry[]): void =>
  writeItems(to, maxScanEntries, items, writeEntry);
const cursor = optional(shortBytes(1, maxScanCursorBytes));

const scanReply = straight<ScanReply>(struct<ScanReply>({ type: constant('scan-reply'), entries, cursor }), {
  read(from) {
    const reply: Draft<ScanReply> = { type: 'scan-reply', entries: readEntries(from) };
    const next = cursor.read(from);
    if (next !== undefined) reply.cursor = next;
    return reply;
  },
  write(to, message) {
    writeEntries(to, message.entries);
    cursor.write(to, message.cursor);
  },
});

export const scanMessages: MessageLayouts<ClientScanMessage> = {
  scan: [
    72,
    withFiller<Scan>(
      {
        type: constant('scan'),
        ...bounds,
        cursor,
        limit: u16,
        values: boolean,
        r: optional(u8),
        siblings: trailing(boolean),
        order: trailing(choice({ none: 0, ascending: 1, descending: 2 }) as Layout<ScanOrder>),
        segment: trailing(segment),
      },
      'order',
      'none',
    ),
  ],
  'scan-reply': [73, scanReply],
};
