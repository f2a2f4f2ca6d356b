import { describe, expect, it } from 'vitest';
import { acceptIfCurrent, type AcceptorState, emptyAcceptor } from './acceptor.ts';
import type { Ballot } from './ballot.ts';
import { type Change, type RegisterEffect, RegisterOperation } from './register-operation.ts';
import { Voters } from './voters.ts';

const ballot = (counter: number): Ballot => ({ counter, proposer: 'p' });

describe('acceptIfCurrent', () => {
  const state: AcceptorState<string> = { promised: ballot(6), accepted: { ballot: ballot(4), value: 'old' } };

  it.each([4, 5])('accepts and promises if its ballot is not above the base %i', (base) => {
    expect(acceptIfCurrent(state, ballot(7), 'new', { ballot: ballot(base) })).toEqual({
      state: { promised: ballot(7), accepted: { ballot: ballot(7), value: 'new' } },
      reply: { type: 'accepted' },
    });
  });

  it.each([
    ['a newer value than the base', 7, { ballot: ballot(3) }],
    ['a value, and the proposer has none', 7, {}],
    ['promised a higher ballot', 5, { ballot: ballot(4) }],
  ])('refuses if it has %s', (_, counter, base) => {
    const step = acceptIfCurrent(state, ballot(counter), 'new', base);
    expect(step.reply).toEqual({ type: 'outbid', promised: ballot(6) });
    expect(step.state).toBe(state);
  });

  it('answers a repeated request like the first one', () => {
    const first = acceptIfCurrent(emptyAcceptor, ballot(1), 'new', {});
    expect(acceptIfCurrent(first.state, ballot(1), 'new', {})).toEqual(first);
  });
});

describe('a RegisterOperation with an own voter', () => {
  const add = (current = 0): Change<number, number> => ({ next: current + 1, result: current + 1 });
  const make = (change = add, voters = new Voters(['a', 'b', 'c'])) =>
    new RegisterOperation(voters, change, { proposer: 'p', own: 'a', random: { next: () => 0.5 } });
  const sent = (effects: RegisterEffect<number, number>[]) =>
    effects.map((each) =>
      each.type === 'send' ? `${each.request.type} ${each.request.ballot.counter} ${each.to}` : each.type,
    );
  const own = { ballot: { counter: 0, proposer: 'q' }, value: 7 };
  const prepares = ['prepare 2 a', 'prepare 2 b', 'prepare 2 c'];

  it('prepares only there, and asks it to accept after another voter has accepted', () => {
    const operation = make();
    expect(sent(operation.start())).toEqual(['prepare 1 a']);
    const request = { type: 'accept', ballot: ballot(1), value: 8, base: { ballot: own.ballot } };
    expect(operation.receive('a', ballot(1), { type: 'promised', accepted: own })).toEqual([
      { type: 'send', to: 'b', request },
      { type: 'send', to: 'c', request },
    ]);
    expect(operation.fail('b', ballot(1))).toEqual([]);
    expect(sent(operation.receive('c', ballot(1), { type: 'accepted' }))).toEqual(['accept 1 a']);
    expect(operation.receive('c', ballot(1), { type: 'accepted' })).toEqual([]);
    expect(operation.receive('a', ballot(1), { type: 'accepted' })).toMatchObject([{ result: { value: 8 } }]);
  });

  it('prepares at all voters with a new ballot after a refusal, and never asks its own voter for the first value', () => {
    const operation = make();
    operation.start();
    operation.receive('a', ballot(1), { type: 'promised', accepted: own });
    expect(sent(operation.receive('b', ballot(1), { type: 'outbid', promised: own.ballot }))).toEqual(prepares);
    expect(operation.receive('c', ballot(1), { type: 'accepted' })).toEqual([]);
    expect(operation.receive('a', ballot(2), { type: 'promised', accepted: own })).toEqual([]);
    expect(operation.expire()).toEqual([{ type: 'answer', result: { outcome: 'unknown', reason: 'deadline' } }]);
  });

  it('prepares at all voters if its own voter fails', () => {
    const operation = make();
    operation.start();
    expect(sent(operation.fail('a', ballot(1)))).toEqual(prepares);
  });

  it.each([
    ['finds nothing and writes nothing', { result: 0 }, undefined, prepares],
    ['leaves the register', { result: 0, leave: true }, own, prepares],
    ['keeps the value', { result: 0 }, own, ['accept 1 b', 'accept 1 c']],
  ])('asks other voters before it answers, if the change %s', (_, change, accepted, expected) => {
    const operation = make(() => change);
    operation.start();
    expect(sent(operation.receive('a', ballot(1), { type: 'promised', accepted }))).toEqual(expected);
  });

  it.each([
    ['five voters', new Voters(['a', 'b', 'c', 'd', 'e'])],
    ['two sets of voters', new Voters(['a', 'b', 'c'], ['a', 'c', 'd'])],
    ['voters among which it is not', new Voters(['b', 'c', 'd'])],
  ])('prepares at all of %s', (_, voters) => {
    expect(make(add, voters).start()).toHaveLength(voters.all.length);
  });

  it('needs no other voter if there is none', () => {
    const operation = make(add, new Voters(['a']));
    operation.start();
    expect(sent(operation.receive('a', ballot(1), { type: 'promised', accepted: own }))).toEqual(['accept 1 a']);
  });
});
