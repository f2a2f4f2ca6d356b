/** The messages between data centres, as fast-check arbitraries. */
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import type { CentreMessage } from '../messages/centres.ts';
import { record, safe } from './field-arbitraries.test.ts';

const few = { maxLength: 4 };
const dataCentre = fc.string({ maxLength: 16 });
const state = record({
  stage: fc.constantFrom('absent', 'comparing', 'reunited', 'done'),
  backlogs: fc.array(record({ dataCentre, writes: safe, oldestAgeMs: safe, isOverdue: fc.boolean() }), few),
  missed: fc.array(record({ dataCentre, writes: safe }), few),
});

export const centreMessages: { [Type in CentreMessage['type']]: Arbitrary<Extract<CentreMessage, { type: Type }>> } = {
  'centre-query': record({ type: fc.constant('centre-query'), state }),
  'centre-report': record(
    { type: fc.constant('centre-report'), state, epoch: safe },
    { compared: record({ ageMs: safe, epoch: safe }), hintsAgeMs: safe },
  ),
};
