/** The messages of atomic changes and reads, and the atomic state of a register, as fast-check arbitraries. */
import * as fc from 'fast-check';
import type { Arbitrary } from 'fast-check';
import type { AtomicState } from '../index.ts';
import { key, meta, printable, receipt, record, stamp, u48, u8, value, version } from './field-arbitraries.test.ts';

const few = <Item>(item: Arbitrary<Item>) => fc.array(item, { maxLength: 3 });
const is = <const Name extends string>(name: Name) => fc.constant(name);

const owner = { attempt: version, operation: version };
const intent = fc.oneof(
  record({ state: is('pending'), ...owner, primary: key }, { record: record({ meta, value }) }),
  record({ state: is('committed'), ...owner, version, others: few(key) }),
);
export const atomicState: Arbitrary<AtomicState> = record({ frees: fc.boolean(), stamp }, { intent });

const condition = fc.oneof(
  record({ type: is('none') }),
  record({ type: is('absent') }),
  record({ type: is('version'), version }),
  record({ type: is('absent-since'), version }),
);
const finite = fc.double({ noNaN: true, noDefaultInfinity: true });
const to = fc.oneof(
  record({ type: is('put'), contentType: printable, value }, { ttlMs: u48, deadline: u48 }),
  record({ type: is('delete') }),
  record({ type: is('add'), by: finite }, { ttlMs: u48, min: finite, max: finite }),
);
const part = { operation: version, condition };
const action = fc.oneof(
  record({ kind: is('hold'), ...part, primary: key }, { to }),
  record({ kind: is('decide'), ...part, others: few(key), isRefused: fc.boolean(), above: stamp }, { to }),
  record({ kind: is('abort') }),
  record({ kind: is('release') }, { version }),
);
const reason = fc.constantFrom('too-few-replicas', 'deadline', 'busy', 'outbid', 'forgotten' as const);
const ofChange = { type: is('atomic-change-reply'), receipt };
const ofStep = { type: is('atomic-step-reply'), receipt };

export const atomicMessages = {
  'atomic-change': record(
    {
      type: is('atomic-change'),
      operation: version,
      parts: few(record({ key, condition }, { to })),
    },
    { retry: fc.boolean() },
  ),
  'atomic-change-reply': fc.oneof(
    record({ ...ofChange, outcome: is('applied'), version }),
    record({ ...ofChange, outcome: is('conflict'), failed: few(u8) }),
    record({ ...ofChange, outcome: is('unavailable'), reason }),
    record({ ...ofChange, outcome: is('unknown'), reason }),
  ),
  'atomic-read': record({ type: is('atomic-read'), keys: few(key) }),
  'atomic-read-reply': record({ type: is('atomic-read-reply'), entries: few(record({ receipt }, { meta, value })) }),
  'atomic-step': record({ type: is('atomic-step'), key, attempt: version, action }),
  'atomic-step-reply': fc.oneof(
    record({ ...ofStep, outcome: is('held'), stamp }),
    record({ ...ofStep, outcome: is('committed'), version }),
    record({ ...ofStep, outcome: is('applied'), version }),
    record({ ...ofStep, outcome: is('conflict'), isOwn: fc.boolean() }),
    record({ ...ofStep, outcome: is('aborted') }),
    record({ ...ofStep, outcome: is('released') }),
    record({ ...ofStep, outcome: is('unavailable'), reason }),
    record({ ...ofStep, outcome: is('unknown'), reason }),
  ),
  'changes-waiting': record({ type: is('changes-waiting') }),
  'attempt-query': record({ type: is('attempt-query'), attempt: version }),
  'attempt-reply': record({ type: is('attempt-reply'), isRunning: fc.boolean() }),
};
