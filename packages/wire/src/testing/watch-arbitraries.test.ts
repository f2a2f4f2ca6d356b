/** The messages of watches, as fast-check arbitraries. */
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import { maxContextBytes } from '../internal.ts';
import {
  bytes,
  key,
  printable,
  receipt,
  record,
  safe,
  segment,
  text,
  u16,
  u32,
  u48,
  uuid,
  value,
  version,
} from './field-arbitraries.test.ts';

const few = <Item>(item: Arbitrary<Item>) => fc.array(item, { maxLength: 3 });
const keyPoll = { watcher: u48, sequence: u48, received: u48, add: few(key), remove: few(key), waitMs: u16 };
const pollReply = { watcher: u48, sent: u48 };
const keyState = { key, values: few(record({ version, contentType: printable, value }, { deadline: u48 })) };
const stateDetails = { version, context: bytes(1, 40, maxContextBytes) };
const prefix = bytes(0, 20, 4096);
const cursor = bytes(1, 200, 0xffff);
const place = record({ journal: u32, position: safe });
const entries = few(record({ position: safe, key, isExact: fc.boolean() }, { version }));
const times = record({ marks: few(record({ epoch: u48, ms: u48 })) }, { wholeFromMs: u48 });
const journalRead = { type: fc.constant('journal-read' as const), since: safe, prefix, waitMs: u16 };

const changes = {
  type: fc.constant('changes' as const),
  prefix,
  watcher: u48,
  received: u48,
  expired: few(key),
  waitMs: u16,
};
const details = record({ isIndexing: fc.boolean(), lengths: few(u32) }, { expiriesFromMs: u48 });
const packed = few(record({ at: u16, codec: fc.nat(255), rawLength: u32 }));

export const watchMessages = {
  changes: fc.oneof(
    record(changes, { cursor, wantsUnreadable: fc.boolean() }),
    record({
      ...changes,
      wantsUnreadable: fc.boolean(),
      options: record({ startsNow: fc.boolean(), values: fc.boolean() }, { segment }),
    }),
  ),
  'changes-reply': record(
    {
      type: fc.constant('changes-reply' as const),
      ...pollReply,
      states: few(record(keyState, stateDetails)),
      stalled: fc.boolean(),
    },
    { cursor, details, unreadable: key, event: fc.constantFrom('reset' as const, 'synced' as const) },
  ).chain((reply) =>
    fc.oneof(
      fc.constant(reply),
      record({ details, packed }).map((more) => ({ ...reply, ...more })),
    ),
  ),
  'journal-read': fc.oneof(
    record(journalRead, { after: place }),
    record(
      { ...journalRead, advances: fc.boolean() },
      { after: place, afterEpoch: u48.filter((epoch) => epoch < 2 ** 48 - 1), segment },
    ),
  ),
  'journal-reply': record(
    { type: fc.constant('journal-reply' as const), entries },
    { through: place, expiries: record({ fromMs: u48, certainMs: u48 }) },
  ).chain((reply) =>
    reply.expiries ? record({}, { oldest: place }).map((more) => ({ ...reply, ...more })) : fc.constant(reply),
  ),
  'keep-journal': record(
    { type: fc.constant('keep-journal' as const), member: uuid, since: safe, journal: u32, after: safe, entries },
    { header: record({ id: u32, trimmed: safe, times }) },
  ),
  'journal-kept': fc.constant({ type: 'journal-kept' as const }),
  'kept-journal-read': record(
    { type: fc.constant('kept-journal-read' as const), member: uuid, since: safe, prefix, after: place },
    { afterEpoch: u48, segment },
  ),
  'replica-read-many': record({
    type: fc.constant('replica-read-many' as const),
    want: fc.constantFrom('value' as const, 'version' as const),
    keys: few(key),
  }),
  'replica-read-many-reply': record({
    type: fc.constant('replica-read-many-reply' as const),
    records: few(fc.option(record({ meta: bytes(0, 40, 255), value }), { nil: undefined })),
  }),
  watch: record({ type: fc.constant('watch' as const), ...keyPoll }),
  'watch-reply': record(
    {
      type: fc.constant('watch-reply' as const),
      ...pollReply,
      states: few(record({ ...keyState, receipt }, stateDetails)),
      refused: few(record({ key, code: text(64), message: text(2048) })),
      stalled: fc.boolean(),
    },
    { packed },
  ),
  'replica-watch': record({ type: fc.constant('replica-watch' as const), ...keyPoll }),
  'replica-watch-reply': record({
    type: fc.constant('replica-watch-reply' as const),
    ...pollReply,
    signals: few(record({ key, isExact: fc.boolean() }, { version })),
  }),
};
