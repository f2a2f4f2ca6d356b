/** The messages that change one strong key, as fast-check arbitraries. */
import * as fc from 'fast-check';
import { key, meta, printable, receipt, record, u32, u48, u8, value, version } from './field-arbitraries.test.ts';

const finite = fc.double({ noNaN: true, noDefaultInfinity: true });
const changeTerms = {
  condition: fc.oneof(
    record({ type: fc.constant('none' as const) }),
    record({ type: fc.constant('absent' as const) }),
    record({ type: fc.constantFrom('version' as const, 'absent-since' as const), version }),
  ),
  to: fc.oneof(
    record(
      { type: fc.constant('put' as const), contentType: printable, codec: u8, rawLength: u32, value },
      { ttlMs: u48 },
    ),
    record({ type: fc.constant('delete' as const) }),
    record({ type: fc.constant('add' as const), by: finite }, { ttlMs: u48, min: finite, max: finite }),
    record({ type: fc.constant('add' as const), by: finite, integer: fc.constant(true as const) }),
  ),
};
const decision = fc.oneof(
  record({ outcome: fc.constant('applied' as const), version }, { count: finite }),
  record({ outcome: fc.constant('conflict' as const) }, { version }),
);
const orderedReply = {
  type: fc.constant('ordered-changes-reply' as const),
  receipt,
};
const changeReply = { type: fc.constant('change-reply' as const), receipt };
const changeFailure = fc.constantFrom('too-few-replicas', 'deadline', 'busy', 'outbid', 'forgotten' as const);

export const changeMessages = {
  change: record(
    {
      type: fc.constant('change' as const),
      key,
      ...changeTerms,
      wantCurrent: fc.boolean(),
    },
    { operation: version, deadline: u48, wantsTurn: fc.constant(true as const) },
  ).filter(({ wantCurrent, wantsTurn }) => wantCurrent || !wantsTurn),
  'change-reply': fc.oneof(
    record({ ...changeReply, outcome: fc.constant('applied' as const), version }, { count: finite }),
    record(
      { ...changeReply, outcome: fc.constant('conflict' as const) },
      { version, current: record({ meta, value }) },
    ),
    record({ ...changeReply, outcome: fc.constant('unavailable' as const), reason: changeFailure }),
    record({ ...changeReply, outcome: fc.constant('unknown' as const), reason: changeFailure }),
  ),
  'ordered-changes': record({
    type: fc.constant('ordered-changes' as const),
    key,
    changes: fc.array(record({ operation: version, ...changeTerms }, { deadline: u48 }), { maxLength: 3 }),
  }),
  'ordered-changes-reply': fc.oneof(
    record({
      ...orderedReply,
      outcome: fc.constant('decided' as const),
      decisions: fc.array(decision, { maxLength: 3 }),
    }),
    record({ ...orderedReply, outcome: fc.constant('unavailable' as const), reason: changeFailure }),
    record({ ...orderedReply, outcome: fc.constant('unknown' as const), reason: changeFailure }),
  ),
};
