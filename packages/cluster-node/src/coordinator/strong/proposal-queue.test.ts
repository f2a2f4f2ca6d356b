import { noOperations } from '@kv/quorum';
import { Alarm } from '@kv/wire';
import { expect, it } from 'vitest';
import { createCounters } from '../../base/counters.ts';
import { tombstoneRecord } from '../../base/record.ts';
import type { PeerRequest } from '../../cluster/calls/peer-requests.ts';
import { defaultStrategies } from '../../node/strategies.ts';
import { VirtualTime } from '../../testing/virtual-time.ts';
import type { StrongDependencies, StrongRequest } from './dependencies.ts';
import { ProposalQueue } from './proposal-queue.ts';

const value = { ...tombstoneRecord({ ms: 1, counter: 0, actor: '0'.repeat(32) }), memory: noOperations };
const promised = { type: 'prepare-reply', outcome: 'promised' } as const;
const higher = { counter: 2, proposer: 'b' };
const outbid = { type: 'prepare-reply', outcome: 'outbid', promised: higher } as const;

/** Returns the queue of a member, its requests to the three owners of a key, and its pauses between attempts. */
function start() {
  const time = new VirtualTime();
  const asked: PeerRequest[] = [];
  const pauses: number[] = [];
  const set = (ms: number, run: () => void) => {
    pauses.push(ms);
    return time.set(ms, run);
  };
  const dependencies = {
    self: 'd',
    clock: time,
    alarm: new Alarm({ clock: time, timers: time }),
    timers: { set },
    random: { next: () => 0.5 },
    ballots: { next: () => ({ proposer: 'a' }) },
    counters: createCounters(),
    strategies: defaultStrategies,
    soleOwner: { owns: () => false },
    membership: { reachable: (members: readonly string[]) => members },
    links: { roundTripMs: () => 0, roundTripToNearestMs: () => 0 },
    peers: { ask: (request: PeerRequest) => asked.push(request) },
  } as unknown as StrongDependencies;
  const recordKey = { partition: 0, keyspaceId: 1, key: Uint8Array.of(1) };
  const plan = { replicas: ['a', 'b', 'c'], needed: 2, epoch: 1, recordKey };
  const request = { keyspaceId: 1, plan, deadline: 60_000 } as unknown as StrongRequest;
  return { time, asked, pauses, request, queue: new ProposalQueue(dependencies) };
}

it('late answers to a finished attempt do not lengthen the pause after a lost ballot', () => {
  const { time, asked, pauses, request, queue } = start();
  const change = () => queue.run({ request, change: () => value, bytes: 0, deletes: false, done: () => undefined });

  change();
  const [quick, ...slow] = asked.splice(0);
  quick!.answered(outbid);
  time.advance(10);
  for (const voter of asked.splice(0)) voter.answered(promised);
  for (const voter of asked.splice(0)) voter.answered({ type: 'accept-reply', outcome: 'accepted' });
  time.advance(1000);
  for (const voter of slow) voter.answered(promised);

  // The next round asks for promises first, so it pauses as soon as it is outbid.
  queue.linkLost();
  change();
  asked[0]!.answered(outbid);
  expect(pauses).toHaveLength(2);
  expect(Math.max(...pauses)).toBeLessThan(10);
});

it('a change that writes nothing succeeds even if its second attempt finds the key empty', () => {
  const { time, asked, request, queue } = start();
  const ended: unknown[] = [];
  const done = (failure: unknown) => ended.push(failure);
  queue.run({ request, change: (current) => current, bytes: 0, deletes: false, done });
  const [first, second] = asked.splice(0);
  first!.answered({ ...promised, accepted: { ballot: { counter: 0, proposer: 'b' }, value } });
  second!.answered(promised);
  asked.splice(0)[1]!.answered({ type: 'accept-reply', outcome: 'outbid', promised: higher });
  time.advance(1000);
  for (const voter of asked.splice(0).slice(1)) voter.answered(promised);
  expect(ended).toEqual([undefined]);
});

it('a withdrawn change is not retried, and the next change in the queue is made', () => {
  const { time, asked, request, queue } = start();
  const ended: unknown[] = [];
  const [withdrawn, next] = [() => value, () => value];
  queue.run({ request, change: withdrawn, bytes: 0, deletes: false, done: (failure) => ended.push(failure) });
  queue.run({ request, change: next, bytes: 0, deletes: false, done: (failure) => ended.push(failure ?? 'made') });
  asked.splice(0)[0]!.answered(outbid);
  queue.withdraw(request, withdrawn);
  for (const voter of asked.splice(0)) voter.answered(promised);
  for (const voter of asked.splice(0)) voter.answered({ type: 'accept-reply', outcome: 'accepted' });
  time.advance(1000);
  expect([ended, asked]).toEqual([['deadline', 'made'], []]);
});
