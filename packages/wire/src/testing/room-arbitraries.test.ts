/** The messages about room on disks, as fast-check arbitraries. */
import * as fc from 'fast-check';
import { record, safe, u16, u32 } from './field-arbitraries.test.ts';

const few = { maxLength: 3 };
const disk = { free: safe, kept: safe };

export const roomMessages = {
  'room-request': record({
    type: fc.constant('room-request' as const),
    ranges: fc.array(record({ partition: u16, keyspaceId: u32 }), few),
  }),
  'room-report': record(
    { type: fc.constant('room-report' as const), sizes: fc.array(safe, few) },
    { disk: record(disk) },
  ),
  'room-lacking': record({ type: fc.constant('room-lacking' as const), ...disk }),
};
