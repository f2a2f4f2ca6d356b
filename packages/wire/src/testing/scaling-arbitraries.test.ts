/** Generators of the messages of the autoscaler. */
import * as fc from 'fast-check';
import { record, u16, u32 } from './field-arbitraries.test.ts';

export const quantity = fc.double({ min: 0, max: 1e300, noNaN: true });
const hotSpot = record({
  keyspaceId: u32,
  partition: u16,
  key: fc.uint8Array({ maxLength: 256 }),
  isTag: fc.boolean(),
  share: quantity,
});
const loadTold = {
  type: fc.constant('load-told' as const),
  operations: quantity,
  loop: quantity,
  disk: quantity,
  latencyMs: quantity,
};

const scalingTold = {
  type: fc.constant('scaling-told' as const),
  acts: fc.boolean(),
  members: u16,
  rule: fc.string({ maxLength: 16 }),
  because: fc.string({ maxLength: 256 }),
};

const outlook = record(
  {},
  {
    needed: quantity,
    floor: quantity,
    hold: record({ by: fc.string({ maxLength: 16 }), because: fc.string({ maxLength: 256 }) }, { forMs: quantity }),
    growth: record({ members: quantity, ms: quantity }),
    racks: fc.array(fc.string({ maxLength: 16 }), { maxLength: 3 }),
  },
);

export const scalingMessages = {
  'load-told': fc.oneof(
    record(loadTold),
    record({ ...loadTold, diskLoad: quantity, refused: quantity }, { hotSpot, bytes: quantity }),
  ),
  'scaling-told': fc.oneof(
    record(scalingTold, { hotSpot }),
    record({ ...scalingTold, dataCentres: fc.array(fc.string({ maxLength: 16 }), { maxLength: 3 }) }),
    record(
      { ...scalingTold, outlook },
      { hotSpot, dataCentres: fc.array(fc.string({ maxLength: 16 }), { minLength: 1, maxLength: 3 }) },
    ),
  ),
};
