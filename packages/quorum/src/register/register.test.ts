import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { addOnce, type Observation, RegisterRun, type RegisterRunOptions } from '../testing/register-model.ts';
import { accept } from './acceptor.ts';
import { type Ballot, ballotAfter, compareBallots } from './ballot.ts';
import { noOperations, recall } from './operation-memory.ts';
import { RegisterOperation } from './register-operation.ts';
import { RegisterRead } from './register-read.ts';
import { Voters } from './voters.ts';

/** Mulberry32 (Tommy Ettinger, public domain). */
function seeded(seed: number): { next(): number } {
  let state = seed | 0;
  return {
    next() {
      state = (state + 0x6d2b79f5) | 0;
      let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
      mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
      return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
    },
  };
}

const voters = fc.constantFrom(
  new Voters(['a', 'b', 'c']),
  new Voters(['a', 'b', 'c', 'd', 'e']),
  new Voters(['a', 'b', 'c'], ['b', 'c', 'd', 'e']),
  new Voters(['a']),
);

/** The number of long-lived proposers, which skip the prepare round unless another proposer has intervened. */
const steady = fc.constantFrom(0, 1, 2, 3);
const troubles = fc.constantFrom(0, 0.05, 0.15, 0.3);
const ownShares = fc.constantFrom(0, 0.5, 1);

/**
 * Returns the violations of linearizability in a counter's history. No two additions may return the same count. An operation
 * that begins after another has ended must return a higher count, or for a read at least the same count.
 */
function faults(observations: readonly Observation[]): string[] {
  const done = observations.filter(({ outcome }) => outcome === 'done');
  const found: string[] = [];
  for (const before of done) {
    for (const after of done) {
      const distinct = before === after || before.kind === 'read' || after.kind === 'read';
      if (!distinct && before.count === after.count) found.push(`two additions came to ${before.count}`);
      if (before.ended >= after.began) continue;
      const inOrder = after.kind === 'add' ? before.count < after.count : before.count <= after.count;
      if (!inOrder) found.push(`${after.kind} came to ${after.count} behind ${before.kind} of ${before.count}`);
    }
  }
  return found;
}

function played(seed: number, options: Partial<RegisterRunOptions>): RegisterRun {
  const run = new RegisterRun({
    voters: new Voters(['a', 'b', 'c']),
    operations: 12,
    trouble: 0.15,
    random: seeded(seed),
    ...options,
  });
  run.run();
  return run;
}

describe('a register (CASPaxos)', () => {
  it('is linearizable under network faults, and never applies an operation twice or after reporting it unavailable', {
    tags: 'thorough',
  }, async () => {
    let done = 0;
    await fc.assert(
      fc.property(fc.integer(), voters, troubles, steady, ownShares, (seed, sets, trouble, steady, ownShare) => {
        const run = played(seed, { voters: sets, trouble, steady, ownShare });
        expect(faults(run.observations)).toEqual([]);
        const settled = run.settled();
        for (const { kind, id, outcome, count } of run.observations) {
          if (outcome === 'done') done += 1;
          if (trouble === 0) expect(outcome).toBe('done');
          if (kind === 'read' || settled === undefined) continue;
          const known = recall(settled.memory, id);
          if (outcome === 'done') expect(known).toEqual({ kind: 'done', result: count });
          if (outcome === 'unavailable') expect(known.kind).toBe('new');
        }
        expect(settled?.count ?? 0).toBe(settled?.memory.recent.length ?? 0);
      }),
      { numRuns: 1600 },
    );
    expect(done).toBeGreaterThan(800);
  });

  it('fails the checks of this suite if a change does not detect its own retries', () => {
    const twice: RegisterRunOptions['change'] = (id) => (current) => {
      const { next, result } = addOnce(id)(current && { ...current, memory: { recent: [], forgotten: undefined } });
      return next === undefined ? { result } : { next, result };
    };
    const counts = Array.from({ length: 60 }, (_, seed) => {
      const run = played(seed, { change: twice, trouble: 0 });
      const additions = run.observations.filter(({ kind }) => kind === 'add').length;
      return faults(run.observations).length > 0 || (run.settled()?.count ?? 0) > additions;
    });
    expect(counts).toContain(true);
  });

  it('is linearizable with conditional accepts, but not if a voter ignores their base', () => {
    const faultsWith = (options: Partial<RegisterRunOptions>) =>
      Array.from({ length: 60 }, (_, seed) => faults(played(seed, { ownShare: 1, ...options }).observations)).flat();
    expect(faultsWith({})).toEqual([]);
    expect(faultsWith({ conditionalRule: accept })).not.toEqual([]);
  });

  it('completes every operation even if all proposers compete at once', () => {
    for (let seed = 0; seed < 20; seed += 1) {
      const run = played(seed, { operations: 20, trouble: 0 });
      expect(run.observations.filter(({ outcome }) => outcome === 'done')).toHaveLength(20);
    }
  });
});

describe('ballotAfter', () => {
  it('returns a higher ballot, and no ballot of another proposer lies between the two', async () => {
    const name = fc.string({ unit: fc.constantFrom('a', '1', '/', '.'), minLength: 1, maxLength: 4 });
    const rounds = (proposer: string, count: number): Ballot =>
      Array.from({ length: count }).reduce<Ballot>((ballot) => ballotAfter(ballot)!, { counter: 3, proposer });
    await fc.assert(
      fc.property(name, name, fc.nat(40), fc.nat(40), (mine, other, round, others) => {
        const ballot = rounds(mine, round);
        const next = ballotAfter(ballot)!;
        expect(compareBallots(next, ballot)).toBeGreaterThan(0);
        if (other === mine) return;
        const its = rounds(other, others);
        expect(Math.sign(compareBallots(its, ballot))).toBe(Math.sign(compareBallots(its, next)));
      }),
      { numRuns: 1000 },
    );
    expect(ballotAfter({ counter: 3, proposer: 'p!zzz' })).toBeUndefined();
  });
});

describe('RegisterOperation', () => {
  const make = (change = addOnce({ ms: 1, counter: 0, actor: '0'.repeat(32) })) =>
    new RegisterOperation(new Voters(['a', 'b', 'c']), change, { proposer: 'p', random: { next: () => 0.5 } });
  const first = { counter: 1, proposer: 'p' };

  it('starts with a ballot higher than the result of above()', () => {
    const operation = new RegisterOperation<number, number>(new Voters(['a']), () => ({ result: 1 }), {
      proposer: 'p',
      random: { next: () => 0 },
      above: () => ({ counter: 7, proposer: 'x' }),
    });
    const [effect] = operation.start();
    expect(effect?.type === 'send' && effect.request.ballot.counter).toBeGreaterThan(7);
  });

  it('is unavailable if it gives up before sending any accept request', () => {
    const operation = make();
    const [effect] = operation.start();
    const ballot = effect?.type === 'send' ? effect.request.ballot : first;
    expect(operation.fail('a', ballot)).toEqual([]);
    expect(operation.fail('a', ballot)).toEqual([]);
    const answer = { outcome: 'unavailable', reason: 'too-few-voters' };
    expect(operation.fail('b', ballot)).toEqual([{ type: 'answer', result: answer }]);
    expect([operation.answered, operation.expire(), operation.start()]).toEqual([true, [], []]);
  });

  it('is unknown if it gives up after sending accept requests', () => {
    const operation = make();
    const [effect] = operation.start();
    const ballot = effect?.type === 'send' ? effect.request.ballot : first;
    operation.receive('a', ballot, { type: 'promised', accepted: undefined });
    expect(operation.receive('b', ballot, { type: 'promised', accepted: undefined })).toHaveLength(3);
    const answer = { outcome: 'unknown', reason: 'deadline' };
    expect(operation.expire()).toEqual([{ type: 'answer', result: answer }]);
  });

  it('doubles the pause each time it is outbid, and retries with a higher ballot', () => {
    const operation = make();
    let [effect] = operation.start();
    const pauses: number[] = [];
    for (let counter = 10; counter <= 40; counter += 10) {
      const ballot = effect?.type === 'send' ? effect.request.ballot : first;
      const [pause] = operation.receive('a', ballot, { type: 'outbid', promised: { counter, proposer: 'q' } });
      if (pause?.type !== 'pause') throw new Error('a pause was expected');
      pauses.push(pause.milliseconds);
      expect(operation.wake(pause.attempt + 1)).toEqual([]);
      [effect] = operation.wake(pause.attempt);
      expect(effect?.type === 'send' && effect.request.ballot).toEqual({ counter: counter + 1, proposer: 'p' });
    }
    expect(pauses).toEqual([4, 8, 16, 32]);
  });

  it('skips the prepare round if given `last`, and falls back to preparing when outbid', () => {
    const last = { ballot: first, value: { count: 7, memory: noOperations } };
    const operation = new RegisterOperation(new Voters(['a', 'b', 'c']), addOnce({ ms: 9, counter: 0, actor: '' }), {
      proposer: 'q',
      random: { next: () => 0.5 },
      last,
    });
    const [effect] = operation.start();
    const ballot = { counter: 1, proposer: 'p!001' };
    expect(effect).toMatchObject({ request: { type: 'accept', ballot, value: { count: 8 } } });
    const prepares = operation.receive('a', ballot, { type: 'outbid', promised: { counter: 5, proposer: 'x' } });
    expect(prepares).toMatchObject(
      ['a', 'b', 'c'].map((to) => ({ to, request: { type: 'prepare', ballot: { counter: 6, proposer: 'q' } } })),
    );
  });

  it('sends no accept request if the register is empty and the change writes no value', () => {
    const operation = new RegisterOperation<number, string>(new Voters(['a']), () => ({ result: 'empty' }), {
      proposer: 'p',
      random: { next: () => 0 },
    });
    const [effect] = operation.start();
    const ballot = effect?.type === 'send' ? effect.request.ballot : first;
    expect(operation.receive('a', ballot, { type: 'promised', accepted: undefined })).toEqual([
      { type: 'answer', result: { outcome: 'done', result: 'empty', value: undefined, ballot: undefined } },
    ]);
  });
});

describe('a RegisterOperation that is outbid after proposing a value', () => {
  const to = (counter: number) => ({ counter, proposer: 'p' });

  it('is unknown if the retry finds an empty register, because a later operation may still complete the proposal', () => {
    // The first attempt builds on a value that only one voter holds. The second attempt reaches only voters without a value.
    const operation = new RegisterOperation<number, string>(
      new Voters(['a', 'b', 'c']),
      (current) => (current === undefined ? { result: 'conflict' } : { next: current + 1, result: 'added' }),
      { proposer: 'p', random: { next: () => 0 } },
    );
    operation.start();
    operation.receive('c', to(1), { type: 'promised', accepted: { ballot: { counter: 0, proposer: 'q' }, value: 6 } });
    const asked = operation.receive('a', to(1), { type: 'promised', accepted: undefined });
    expect(asked[0]).toMatchObject({ type: 'send', request: { type: 'accept', value: 7 } });
    operation.receive('a', to(1), { type: 'outbid', promised: { counter: 2, proposer: 'q' } });
    operation.wake(1);
    operation.receive('a', to(3), { type: 'promised', accepted: undefined });
    const [answer] = operation.receive('b', to(3), { type: 'promised', accepted: undefined });
    expect(answer).toEqual({ type: 'answer', result: { outcome: 'unknown', reason: 'outbid' } });
  });
});

describe('RegisterRead', () => {
  const told = (counter: number) => ({ accepted: { ballot: { counter, proposer: 'p' } } });
  const ask = (to: string) => [{ type: 'query', to, want: 'value' }];

  it('asks one voter for the value and the others for their ballots, and waits for the value when they agree', () => {
    const read = new RegisterRead<number>(new Voters(['a', 'b', 'c']));
    expect(read.start().map((effect) => effect.type === 'query' && effect.want)).toEqual(['value', 'ballot', 'ballot']);
    expect([read.receive('b', told(2)), read.receive('c', told(2))]).toEqual([[], []]);
    expect(read.receive('a', accepted(2))).toMatchObject([{ result: { outcome: 'done', accepted: { value: 2 } } }]);
  });

  it('with majorityFirst, asks no further voter if the first majority agrees', () => {
    const read = new RegisterRead<number>(new Voters(['a', 'b', 'c']), { majorityFirst: true });
    expect(read.start()).toMatchObject([{ to: 'a' }, { to: 'b' }]);
    expect(read.receive('a', accepted(2))).toEqual([]);
    expect(read.receive('b', told(2))).toMatchObject([{ result: { outcome: 'done', accepted: { value: 2 } } }]);
  });

  it.each<[string, (read: RegisterRead<number>) => unknown]>([
    ['disagrees', (read) => read.receive('b', told(1))],
    ['fails', (read) => read.fail('b')],
    ['is slow', (read) => read.hedge()],
    ['is late', (read) => read.late()],
  ])('with majorityFirst, asks the others if a voter %s', (_, happen) => {
    const read = new RegisterRead<number>(new Voters(['a', 'b', 'c']), { majorityFirst: true });
    read.start();
    read.receive('a', accepted(2));
    expect(happen(read)).toEqual([{ type: 'query', to: 'c', want: 'ballot' }]);
    expect(read.receive('c', told(2))).toMatchObject([{ result: { outcome: 'done', accepted: { value: 2 } } }]);
  });

  it('asks another holder if the value does not arrive, or does not belong to the agreed ballot', () => {
    for (const late of ['slow', 'lost', 'older'] as const) {
      const read = new RegisterRead<number>(new Voters(['a', 'b', 'c']));
      read.start();
      if (late === 'older') read.receive('a', accepted(1));
      read.receive('b', told(2));
      const effects = read.receive('c', told(2));
      if (late === 'slow') expect(read.hedge()).toEqual(ask('b'));
      if (late === 'lost') expect(read.fail('a')).toEqual(ask('b'));
      if (late === 'older') expect(effects).toEqual(ask('b'));
      expect(read.hedge()).toEqual(ask('c'));
      expect(read.hedge()).toEqual([]);
      expect(read.receive('c', accepted(2))).toMatchObject([{ result: { outcome: 'done', accepted: { value: 2 } } }]);
    }
  });

  it('after late(), is undecided as soon as a majority has replied and disagrees', () => {
    const read = new RegisterRead<number>(new Voters(['a', 'b', 'c']));
    read.start();
    read.receive('a', accepted(2));
    expect(read.late()).toEqual([]);
    expect(read.receive('b', told(1))).toEqual([{ type: 'answer', result: { outcome: 'undecided' } }]);
    expect(read.late()).toEqual([]);
    const other = new RegisterRead<number>(new Voters(['a', 'b', 'c']));
    other.start();
    other.receive('a', accepted(2));
    expect(other.receive('b', told(1))).toEqual([]);
    expect(other.hedge(), 'nobody else could say more').toEqual([]);
    expect(other.late()).toEqual([{ type: 'answer', result: { outcome: 'undecided' } }]);
  });

  it('after late(), still waits for the value of a ballot on which a majority agrees', () => {
    const read = new RegisterRead<number>(new Voters(['a', 'b', 'c']));
    read.start();
    read.receive('b', told(2));
    expect(read.receive('c', told(2))).toEqual([]);
    expect(read.late()).toEqual([]);
    expect(read.receive('a', accepted(2))).toMatchObject([{ result: { outcome: 'done', accepted: { value: 2 } } }]);
  });

  it('is undecided if every holder of the agreed value has failed or accepted a newer ballot', () => {
    const read = new RegisterRead<number>(new Voters(['a', 'b', 'c']));
    read.start();
    read.receive('b', told(2));
    read.receive('c', told(2));
    expect(read.fail('a')).toEqual(ask('b'));
    expect(read.fail('b')).toEqual(ask('c'));
    expect(read.receive('c', accepted(3))).toEqual([{ type: 'answer', result: { outcome: 'undecided' } }]);
  });

  const accepted = (counter: number) => {
    const ballot = { counter, proposer: 'p' };
    return { promised: ballot, accepted: { ballot, value: counter } };
  };

  it('finishes in one round if a majority has accepted the same ballot, even if a voter has promised a higher one', () => {
    const read = new RegisterRead<number>(new Voters(['a', 'b', 'c']));
    expect(read.start()).toHaveLength(3);
    expect(read.receive('a', accepted(2))).toEqual([]);
    expect(read.receive('b', accepted(1))).toEqual([]);
    const promised = { counter: 9, proposer: 'q' };
    const [answer] = read.receive('c', { ...accepted(2), promised });
    expect(answer).toEqual({ type: 'answer', result: { outcome: 'done', accepted: accepted(2).accepted } });
  });

  it('is undecided once no ballot can reach a majority, and unavailable once a majority has failed', () => {
    const differing = new RegisterRead<number>(new Voters(['a', 'b', 'c']));
    differing.receive('a', accepted(2));
    differing.receive('b', accepted(1));
    expect(differing.fail('c')).toEqual([{ type: 'answer', result: { outcome: 'undecided' } }]);
    const alone = new RegisterRead<number>(new Voters(['a', 'b', 'c']));
    alone.receive('a', accepted(2));
    expect(alone.fail('b')).toEqual([]);
    const result = { outcome: 'unavailable', reason: 'too-few-voters' };
    expect(alone.fail('c')).toEqual([{ type: 'answer', result }]);
    expect([alone.answered, alone.expire(), alone.start(), alone.receive('b', accepted(2))]).toEqual([
      true,
      [],
      [],
      [],
    ]);
  });
});
