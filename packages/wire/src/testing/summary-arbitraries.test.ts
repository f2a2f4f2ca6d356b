/** The gossip messages that carry a summary, as fast-check arbitraries. */
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import { record, u48, uuid } from './field-arbitraries.test.ts';

const few = { maxLength: 3 };
const summary = fc.array(record({ hash: u48, digits: fc.array(fc.nat(7), { maxLength: 20 }) }), { maxLength: 3 });

export const summaryMessages = <Digest, State>(digest: Arbitrary<Digest>, state: Arbitrary<State>) => ({
  'gossip-summary': record({
    ...{ type: fc.constant('gossip-summary' as const), clusterId: uuid, summary },
    ...{ digests: fc.array(digest, few), suspects: fc.array(uuid, few) },
  }),
  'gossip-summary-ack': record({
    ...{ type: fc.constant('gossip-summary-ack' as const), clusterId: uuid, wallMs: u48, summary },
    ...{ digests: fc.array(digest, few), states: fc.array(state, few), suspects: fc.array(uuid, few) },
  }),
});
