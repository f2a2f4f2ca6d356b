/** The messages of change logs, as fast-check arbitraries. */
import * as fc from 'fast-check';
import { bytes, key, record, safe, stamp, u16, u32 } from './field-arbitraries.test.ts';

const cursor = record({ generation: safe, position: safe });
const changes = fc.array(record({ key }, { version: bytes(1, 24, 255) }), { maxLength: 3 });

export const changeLogMessages = {
  'change-log-read': record(
    { type: fc.constant('change-log-read' as const), partition: u16, since: safe },
    { after: cursor },
  ),
  'change-log-page': record(
    { type: fc.constant('change-log-page' as const), changes, cursor, isLast: fc.boolean(), watermark: stamp },
    { root: record({ high: u32, low: u32 }) },
  ),
};
