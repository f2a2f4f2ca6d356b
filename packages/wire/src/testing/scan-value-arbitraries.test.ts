/** The messages that fetch the values of an ordered page, as fast-check arbitraries. */
import * as fc from 'fast-check';
import { key, meta, record, u32, value } from './field-arbitraries.test.ts';

const few = { maxLength: 3 };

export const scanValueMessages = {
  'scan-values': record({
    type: fc.constant('scan-values' as const),
    keys: fc.array(key, few),
    maxBytes: u32,
    maxValueBytes: u32,
  }),
  'scan-values-reply': record({
    type: fc.constant('scan-values-reply' as const),
    records: fc.array(fc.option(record({ meta, value }), { nil: undefined }), few),
  }),
};
