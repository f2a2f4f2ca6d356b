import type { Message, TopologyState } from '@kv/wire';
import { expect, it } from 'vitest';
import { processCrash } from '../world/disk/crash.ts';
import { Ambushes, hitOf, partOf } from './ambushes.ts';
import type { AmbushEpisode } from './fault-plan.ts';

const episode: AmbushEpisode = {
  ...{ kind: 'ambush', at: 0, until: 100, message: 'hand-over', passing: 1, victim: 'sender' },
  ...{ hit: 'crash', afterMs: 1, forMs: 100, outcome: processCrash },
};
const handOver: Message = { type: 'hand-over', partition: 1, since: 5 };

it('a message-triggered fault (ambush) ignores other messages, and fires once', () => {
  const ambushes = new Ambushes();
  ambushes.lay(episode);
  const sprung = [handOver, { ...handOver, type: 'copy-range', keys: [], maxBytes: 1 } as const, handOver, handOver];
  expect(sprung.map((message) => ambushes.sprung(message).length)).toEqual([0, 0, 1, 0]);
});

it('in sequential mode, a message-triggered fault is armed only after the earlier ones have fired', () => {
  const ambushes = new Ambushes();
  ambushes.lay({ ...episode, passing: 0 });
  ambushes.lay({ ...episode, message: 'copy-range', passing: 0 });
  const copy: Message = { ...handOver, type: 'copy-range', keys: [], maxBytes: 1 };
  expect([copy, handOver, copy].map((message) => ambushes.sprung(message, true).length)).toEqual([0, 1, 1]);
});

it('a fault that waits for a topology message fires only if a server joins or leaves in that topology', () => {
  const ambushes = new Ambushes();
  ambushes.lay({ ...episode, message: 'topology-adopt', passing: 0 });
  const told = (elastic: unknown): Message => ({ type: 'topology-adopt', topology: { elastic } as TopologyState });
  expect(ambushes.sprung(told(undefined))).toEqual([]);
  expect(ambushes.sprung(told({}))).toHaveLength(1);
});

it('a fault that waits for a conditional accept lets other accepts pass', () => {
  const ambushes = new Ambushes();
  ambushes.lay({ ...episode, message: 'conditional-accept', passing: 0 });
  const [key, ballot] = [Uint8Array.of(1), { counter: 1, proposer: 'p' }];
  const accept: Message = { type: 'accept', partition: 1, key, ballot, value: key };
  expect([accept, { ...accept, base: {} }].map((message) => ambushes.sprung(message).length)).toEqual([0, 1]);
});

it('a message-triggered fault names the role of its victim', () => {
  expect(partOf(episode)).toBe('taker at hand-over');
  expect(partOf({ message: 'moves-told', victim: 'receiver' })).toBe('driver at moves-told');
  expect(partOf({ message: 'topology-accept', victim: 'receiver' })).toBe('voter at topology-accept');
  // Nodes other than the one that drives the moves also propose topologies.
  expect(partOf({ message: 'topology-accept', victim: 'sender' })).toBe('proposer at topology-accept');
});

it('a message-triggered fault hits one node, or cuts that node off from all others', () => {
  const nodes = ['node-1', 'node-2', 'node-3'];
  expect(hitOf(episode, 'node-2', nodes)).toMatchObject({ kind: 'crash', others: ['node-2'], downMs: 100 });
  expect(hitOf({ ...episode, hit: 'pause' }, 'node-2', nodes)).toMatchObject({ kind: 'pause', machine: 'node-2' });
  const cut = hitOf({ ...episode, hit: 'partition' }, 'node-2', nodes);
  expect('pairs' in cut && cut.pairs.map((pair) => pair.join('>')).sort()).toEqual([
    'node-1>node-2',
    'node-2>node-1',
    'node-2>node-3',
    'node-3>node-2',
  ]);
});
