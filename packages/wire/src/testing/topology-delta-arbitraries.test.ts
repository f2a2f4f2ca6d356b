/** The messages that carry a topology as a delta, as fast-check arbitraries. */
import type { Ballot } from '@kv/quorum';
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import type { Message, MessageType } from '../messages/message.ts';
import { bytes, hexOf, record, u32, value } from './field-arbitraries.test.ts';

const topologyDigest = bytes(16, 16, 16).map(hexOf);
const delta = record({ digest: topologyDigest, length: u32, edits: value }, { base: topologyDigest });

type DeltaMessages = { [Type in MessageType & `topology-delta${string}`]: Arbitrary<Extract<Message, { type: Type }>> };

export const topologyDeltaMessages = (ballot: Arbitrary<Ballot>): DeltaMessages => ({
  'topology-delta-request': record({ type: fc.constant('topology-delta-request' as const), base: topologyDigest }),
  'topology-delta': record({ type: fc.constant('topology-delta' as const), delta }),
  'topology-delta-prepare': record({
    type: fc.constant('topology-delta-prepare' as const),
    ballot,
    base: topologyDigest,
  }),
  'topology-delta-promise': record({
    type: fc.constant('topology-delta-promise' as const),
    reply: fc.oneof(
      record({ type: fc.constant('promised' as const) }, { accepted: record({ ballot, value: delta }) }),
      record({ type: fc.constant('outbid' as const), promised: ballot }),
    ),
  }),
  'topology-delta-accept': record({ type: fc.constant('topology-delta-accept' as const), ballot, delta }),
  'topology-delta-adopt': record({ type: fc.constant('topology-delta-adopt' as const), delta }),
});
