import { expect, it } from 'vitest';
import { publicRedisAddress, viewPeers } from './peers.ts';

it.each([
  ['127.0.0.1', 'localhost:7400', false, '127.0.0.1:6379'],
  ['0.0.0.0', '10.0.0.1:7400', false, '10.0.0.1:6379'],
  ['::', '[fd00::1]:7400', false, '[fd00::1]:6379'],
  ['10.1.0.1', 'kv-1:7400', false, '10.1.0.1:6379'],
  ['10.1.0.1', 'kv-1:7400', true, 'kv-1:6379'],
  ['127.0.0.1', 'kv-1:7400', true, undefined],
])('publicRedisAddress for a Redis port on %s of the node %s (TLS: %s) returns %s', (host, own, hasTls, address) => {
  expect(publicRedisAddress({ host, port: 6379, isLoopback: host === '127.0.0.1' }, own, hasTls)).toBe(address);
});

/**
 * Builds a view in which the first state is this node's. `cut off`: alive, but hears no majority. `local`: also cut off, but its data
 * centre serves the keyspace.
 */
function viewOf(isServing: boolean, ...states: string[]) {
  const members = states.map((state, index) => ({
    ...{ id: `${index}`, name: `node-${index}`, generation: 1, voter: index < 3 },
    state: ['cut off', 'local', 'far'].includes(state) ? 'alive' : state,
    health: { problems: state === 'cut off' || state === 'local' ? ['no-majority'] : [] },
  }));
  const member = {
    id: '0',
    members,
    health: members[0]!.health ?? { problems: [] },
    availability: { isServedAt: (id: number) => (states.includes('local') ? states[id] === 'local' : undefined) },
    redisAddresses: { of: () => 'a:1' },
  };
  const { peers, canJudge } = viewPeers(member as unknown as Parameters<typeof viewPeers>[0], 'orders', isServing);
  return { up: peers.map(({ isUp }) => isUp), canJudge };
}

it('viewPeers reports a peer as up unless it is down or cut off', () => {
  expect(viewOf(true, 'alive', 'alive', 'suspect', 'down', 'cut off').up).toEqual([true, true, false, false]);
  expect(viewOf(false, 'cut off', 'down', 'down', 'down', 'cut off').up).toEqual([false, false, false, false]);
});

it('viewPeers reports peers as up if the cluster has lost only its voters', () => {
  const view = viewOf(true, 'cut off', 'down', 'down', 'cut off', 'cut off');
  expect(view).toEqual({ up: [false, false, true, true], canJudge: true });
});

it('with local levels, a peer is up if its data centre serves the keyspace', () => {
  const view = viewOf(true, 'local', 'down', 'down', 'down', 'local', 'far');
  expect(view).toEqual({ up: [false, false, false, true, false], canJudge: true });
});

it('viewPeers sets canJudge to false if this node hears no majority', () => {
  expect(viewOf(true, 'alive', 'down', 'suspect').canJudge).toBe(false);
  expect(viewOf(true, 'alive', 'down', 'alive').canJudge).toBe(true);
});
