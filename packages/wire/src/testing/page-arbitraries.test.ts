/** The pages of many keys and of a restore, as fast-check arbitraries. */
import * as fc from 'fast-check';
import { key, meta, printable, record, u16, u32, u48, u8, value, version } from './field-arbitraries.test.ts';

const pageRecord = record({ key, contentType: printable, codec: u8, rawLength: u32, value }, { deadline: u48 });

export function pageOf<Type extends string, Carried>(type: Type, message: fc.Arbitrary<Carried>) {
  const part = record({ operationId: u32, deadlineMs: u32, message }, { refuseAfterMs: u16 });
  return record({ type: fc.constant(type), parts: fc.array(part, { minLength: 1, maxLength: 3 }) });
}

const recordOutcome = fc.oneof(
  record({ outcome: fc.constant('applied' as const) }),
  record({ outcome: fc.constant('superseded' as const), version }),
  record({ outcome: fc.constant('error' as const), code: fc.string({ maxLength: 16 }) }),
);

export const pageMessages = {
  'replica-write-many': record({
    type: fc.constant('replica-write-many' as const),
    records: fc.array(record({ key, meta, value }), { maxLength: 3 }),
  }),
  'replica-write-many-reply': record({
    type: fc.constant('replica-write-many-reply' as const),
    outcomes: fc.array(recordOutcome, { maxLength: 3 }),
  }),
  'restore-page': record({
    type: fc.constant('restore-page' as const),
    version,
    records: fc.array(pageRecord, { maxLength: 3 }),
  }),
  'replica-page': record({
    type: fc.constant('replica-page' as const),
    partition: u16,
    key,
    records: fc.array(record({ key, meta, value }), { maxLength: 3 }),
  }),
};
