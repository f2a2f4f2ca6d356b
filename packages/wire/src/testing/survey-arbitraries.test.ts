/** The messages of surveys, sketches and offers, as fast-check arbitraries. */
import * as fc from 'fast-check';
import { key, record, stamp, u16, u32, uuid } from './field-arbitraries.test.ts';

const few = { maxLength: 3 };

export const surveyMessages = {
  'tree-summary': record({ type: fc.constant('tree-summary' as const) }, { digest: record({ high: u32, low: u32 }) }),
  'tree-summary-reply': record(
    { type: fc.constant('tree-summary-reply' as const) },
    { keyspaces: fc.array(record({ keyspaceId: u32, high: u32, low: u32 }), few) },
  ),
  'tree-roots': record({
    type: fc.constant('tree-roots' as const),
    ranges: fc.array(record({ keyspaceId: u32, partition: u16, high: u32, low: u32 }), few),
  }),
  'tree-roots-reply': record({
    type: fc.constant('tree-roots-reply' as const),
    equal: fc.array(u16, few),
    isBuilding: fc.boolean(),
  }),
  'tree-sketch': record({ type: fc.constant('tree-sketch' as const), partition: u16 }),
  'tree-sketch-reply': record({ type: fc.constant('tree-sketch-reply' as const), sketch: fc.uint8Array() }),
  'record-offer': record(
    {
      type: fc.constant('record-offer' as const),
      partition: u16,
      key,
      version: fc.uint8Array({ minLength: 1 }),
      watermark: stamp,
    },
    { source: uuid },
  ),
  'record-offer-reply': record({ type: fc.constant('record-offer-reply' as const), isHeld: fc.boolean() }),
};
