/** The pages of a restore, as fast-check arbitraries. */
import * as fc from 'fast-check';
import { key, meta, printable, record, u16, u32, u48, u8, value, version } from './field-arbitraries.test.ts';

const pageRecord = record({ key, contentType: printable, codec: u8, rawLength: u32, value }, { deadline: u48 });

export const pageMessages = {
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
