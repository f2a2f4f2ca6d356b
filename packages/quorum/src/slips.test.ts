/**
 * Tests typical mistakes with JSON, environment variables and plain JavaScript. Each must give the correct result or a
 * `QuorumError`.
 */
import { describe, expect, it } from 'vitest';
import * as quorum from './index.ts';
import { formatVersion, HybridLogicalClock, ReadOperation, type ReplicaPlan, Voters, WriteOperation } from './index.ts';

/** Casts a wrong argument so that the compiler accepts it. */
const slip = (value: unknown): never => value as never;
const version = (ms: number): quorum.Version => ({ ms, counter: 0, actor: '0f'.repeat(16) });
const text = slip(formatVersion(version(2)));
const ballot = { counter: 1, proposer: 'p' };
const plan = { replicas: ['a', 'b', 'c'], needed: 2, epoch: 1 };
const voters = new Voters(plan.replicas);
const random = { next: () => 0 };
const write = { actor: 'a', id: version(1), context: new Map<string, number>(), value: 1 };
const setAsJson = slip(JSON.parse(JSON.stringify(quorum.writeSibling(quorum.noSiblings, write))));

/** Runs a read in which the owner `a` has the old value, the other owners have the new one, and fallbacks have nothing. */
function read(changes: object, form = (held: quorum.Version): unknown => held): string {
  const operation = new ReadOperation<string>({ ...plan, ...changes }, 0);
  const todo = operation.start();
  for (const effect of todo) {
    if (effect.type === 'answer')
      return effect.result.outcome === 'found' ? effect.result.value : effect.result.outcome;
    if (effect.type === 'repair') todo.push(...operation.repaired(effect.to, effect.version));
    else if (effect.type === 'fetch-hint') todo.push(...operation.receiveHint(effect.from, { version: undefined }, 0));
    else {
      const [ms, value] = effect.from === 'a' ? [1, 'old'] : [2, 'new'];
      todo.push(...operation.receive(effect.from, { version: slip(form(version(ms))), value }, 0));
    }
  }
  return 'no answer';
}

function proposing(change: unknown = () => ({ next: 1, result: 1 })): quorum.RegisterOperation<number, number> {
  const operation = new quorum.RegisterOperation<number, number>(voters, slip(change), { proposer: 'p', random });
  operation.start();
  for (const voter of ['a', 'b']) operation.receive(voter, ballot, { type: 'promised', accepted: undefined });
  return operation;
}

const refusal = (code: string): Error => expect.objectContaining({ name: 'QuorumError', code }) as Error;

describe('ReadOperation returns the correct result', () => {
  it.each([
    ['if `down` names servers that are not owners', { down: ['x', 'y'] }, 'new'],
    ['if `down` names an owner twice', { down: ['a', 'a'] }, 'new'],
    ['if `needed` is a numeric string', { needed: '2' }, 'new'],
    ['if it needs more answers than there are owners', { needed: 4 }, 'unavailable'],
    ['if its only fallback is an owner', { down: ['b', 'c'], sloppy: true, fallbacks: ['a'] }, 'unavailable'],
    ['if a fallback is named twice', { down: ['a', 'b', 'c'], sloppy: true, fallbacks: ['d', 'd'] }, 'unavailable'],
  ])('%s', (_what, changes, answer) => {
    expect(read(changes)).toBe(answer);
  });

  it('if the fields of a version are numeric strings, as in a Redis hash', () => {
    expect(read({}, (held) => ({ ...held, ms: String(held.ms), counter: '0' }))).toBe('new');
  });

  it.each([[null], [''], [0], [new Uint8Array(0)], ['default'], [{}]])('if a missing key has the value %o', (value) => {
    const operation = new ReadOperation<unknown>({ ...plan, needed: 1 }, 0);
    operation.start();
    expect(operation.receive('a', { version: undefined, value }, 0)).toMatchObject([{ result: { outcome: 'absent' } }]);
  });
});

it.each([0, -1])('a Tally that needs %d answers has the outcome `met` from the start', (needed) => {
  expect(new quorum.Tally(['a'], needed).outcome).toBe('met');
});

it.each([
  { needed: 0 },
  { needed: -1 },
  { needed: NaN },
  { needed: undefined },
  { needed: 'quorum' },
  { replicas: 'abc' },
  { replicas: ['a', 'b', 'a'] },
  { down: 'abc' },
  { sloppy: 'false' },
  { sloppy: true, fallbacks: 'de' },
])('every operation refuses a plan with %o', (changes) => {
  const wrong = { ...plan, ...changes } as ReplicaPlan;
  expect(() => new WriteOperation(wrong, version(1), 0)).toThrow(refusal('INVALID_QUORUM'));
  expect(() => new ReadOperation(wrong, 0)).toThrow(refusal('INVALID_QUORUM'));
  expect(() => new quorum.SiblingRead(wrong, 0, (set) => set)).toThrow(refusal('INVALID_QUORUM'));
});

describe.each([
  ['text', text],
  ['null', slip(null)],
  ['a number', slip(2)],
  ['a stamp without an actor', slip({ ms: 1, counter: 0 })],
  ['NaN milliseconds', version(NaN)],
])('%s in place of a version', (_what, wrong) => {
  it.each<[string, () => unknown]>([
    ['compareVersions', () => quorum.compareVersions(version(1), wrong)],
    ['newerOf', () => quorum.newerOf(wrong, version(1))],
    ['sameVersion', () => quorum.sameVersion(wrong, wrong)],
    ['formatVersion', () => formatVersion(wrong)],
    ['a write', () => new WriteOperation(plan, wrong, 0)],
    ['an acknowledgement', () => new WriteOperation(plan, version(1), 0).acknowledge('a', wrong, 0)],
    ['a read', () => read({}, () => wrong)],
    ['recall', () => quorum.recall(quorum.noOperations, wrong)],
    ['writeSibling', () => quorum.writeSibling(quorum.noSiblings, { ...write, id: wrong })],
    ['an acceptor', () => quorum.prepare(quorum.emptyAcceptor, slip(wrong))],
  ])('is refused by %s', (_entry, call) => {
    expect(call).toThrow(refusal('INVALID_VERSION'));
  });

  it('makes isVersion() return false', () => {
    expect(quorum.isVersion(wrong)).toBe(false);
  });
});

it.each<[string, string, () => unknown]>([
  ['a tally that needs NaN', 'INVALID_QUORUM', () => new quorum.Tally(['a'], NaN)],
  ['a tally that needs null', 'INVALID_QUORUM', () => new quorum.Tally(['a'], slip(null))],
  ['the majority of NaN', 'INVALID_QUORUM', () => quorum.majority(NaN)],
  ['the level all with zero replicas', 'INVALID_QUORUM', () => quorum.answersNeeded({ name: 'w', level: 'all' }, 0)],
  ['voters without a list', 'INVALID_QUORUM', () => new Voters(slip('a'), slip('b'))],
  ['a version beyond 48 bits', 'INVALID_VERSION', () => formatVersion(version(2 ** 48))],
  ['a string as the floor of a clock', 'INVALID_VERSION', () => new HybridLogicalClock(text)],
  ['merging a string into a clock', 'INVALID_VERSION', () => new HybridLogicalClock().merge(text)],
  [
    'merging a stamp whose counter is a string',
    'INVALID_VERSION',
    () => new HybridLogicalClock().merge({ ms: 1, counter: slip('1') }),
  ],
  ['ballots as text', 'INVALID_VERSION', () => quorum.compareBallots(slip('1.p'), slip('2.p'))],
  [
    'a view without a ballot',
    'INVALID_VERSION',
    () => new quorum.RegisterRead(voters).receive('a', { accepted: slip({}) }),
  ],
  ['issue() without the wall time', 'INVALID_ARGUMENT', () => new HybridLogicalClock().issue(slip(undefined))],
  ['a deadline that is not a number', 'INVALID_ARGUMENT', () => read({}, (held) => ({ ...held, deadline: 'soon' }))],
  ['a reply as unparsed JSON', 'INVALID_ARGUMENT', () => new ReadOperation(plan, 0).receive('a', slip('{}'), 0)],
  [
    'a reply that is not awaited',
    'INVALID_ARGUMENT',
    () => new ReadOperation(plan, 0).receive('a', slip(Promise.resolve()), 0),
  ],
  [
    'a set without a digest',
    'INVALID_ARGUMENT',
    () => new quorum.SiblingRead(plan, 0, (set) => set).receive('a', slip({ content: 1 }), 0),
  ],
  ['an acceptor state as unparsed JSON', 'INVALID_ARGUMENT', () => quorum.accept(slip('{}'), ballot, 1)],
  [
    'no proposer',
    'INVALID_ARGUMENT',
    () => new quorum.RegisterOperation(voters, () => ({ result: 1 }), slip({ random })),
  ],
  ['an error in place of a vote', 'INVALID_ARGUMENT', () => proposing().receive('a', ballot, slip(new Error('full')))],
  ['an async change', 'INVALID_ARGUMENT', () => proposing(async () => ({ next: 1, result: 1 }))],
  ['siblings that went through JSON', 'INVALID_ARGUMENT', () => quorum.mergeSiblings(setAsJson, quorum.noSiblings)],
  ['a context with NaN', 'INVALID_ARGUMENT', () => quorum.isWithin(new Map([['a', NaN]]), new Map())],
  ['a hint limit of NaN', 'INVALID_ARGUMENT', () => new quorum.HintLedger({ bytesPerOwner: 1, maxAgeMs: NaN })],
  ['a window of NaN', 'INVALID_ARGUMENT', () => new quorum.HintWindow({ maxInFlight: NaN })],
  ['a hedge budget of NaN', 'INVALID_ARGUMENT', () => new quorum.HedgeBudget(NaN)],
  ['a latency of NaN', 'INVALID_ARGUMENT', () => new quorum.LatencyTracker().record('a', NaN, 0)],
])('%s is refused with %s', (_what, code, call) => {
  expect(call).toThrow(refusal(code));
});

it.each([-1, -Infinity])(
  '%d is accepted in a ballot, a version or a stamp, and sorts before all normal values',
  (lowest) => {
    expect(quorum.compareBallots({ counter: lowest, proposer: 'p' }, ballot)).toBeLessThan(0);
    expect(read({}, (held) => (held.ms === 1 ? { ...held, ms: lowest } : held))).toBe('new');
    expect(quorum.compareVersions(version(lowest), version(lowest))).toBe(0);
    expect(new HybridLogicalClock({ ms: lowest, counter: 0 }).issue(5)).toEqual({ ms: 5, counter: 0 });
  },
);

it('versions with equal milliseconds as BigInt, as a database returns them, are ordered by their counters', () => {
  const counted = (counter: bigint): never => slip({ ...version(1), ms: 1n, counter });
  expect(quorum.newerOf(counted(1n), counted(2n))).toEqual(counted(2n));
  expect(quorum.newerOf(counted(2n), counted(1n))).toEqual(counted(2n));
});
