/** Tests that messages and memory stay bounded, and that no message can harm its receiver. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { GossiperOptions } from './api/gossiper-options.ts';
import { Gossiper } from './gossiper.ts';
import { gossipLimits } from './messages/gossip-limits.ts';
import type { GossipMessage } from './messages/gossip-message.ts';
import type { MemberState } from './messages/member-state.ts';
import { SeededRandom } from './testing/seeded-random.ts';

function newGossiper(options: Partial<GossiperOptions> = {}): Gossiper {
  const base = { id: 'a', clusterId: 'c1', address: 'a:1', generation: 1 };
  return new Gossiper({ random: new SeededRandom(11) }, { ...base, ...options });
}

function stateOf(id: string, heartbeat = 1): MemberState {
  return { id, generation: 1, heartbeat, status: 'normal', address: `${id}:1` };
}

function tell(states: readonly MemberState[]): GossipMessage {
  return { type: 'gossip-ack2', clusterId: 'c1', states, suspects: [] };
}

/** Fills the table with members m0, m1 and so on. */
function populate(a: Gossiper, count: number, heartbeat = 1): void {
  const states = Array.from({ length: count }, (_, index) => stateOf(`m${index}`, heartbeat));
  for (let start = 0; start < count; start += gossipLimits.states) {
    a.receive('m0', tell(states.slice(start, start + gossipLimits.states)), 0);
  }
}

function onlyMessage(effects: ReturnType<Gossiper['tick']>): GossipMessage {
  const sent = effects.flatMap((effect) => (effect.type === 'send' ? [effect.message] : []));
  expect(sent.length).toBeGreaterThan(0);
  return sent[0] as GossipMessage;
}

describe('a table larger than a message', () => {
  it("is sent as random samples of digests, each with the sender's own digest, that cover every member within 40 rounds", () => {
    const a = newGossiper();
    populate(a, 1000);
    const shown = new Set<string>();
    for (let round = 0; round < 40; round += 1) {
      const syn = onlyMessage(a.tick(round * 1000));
      const ids = syn.type === 'gossip-syn' ? syn.digests.map(({ id }) => id) : [];
      expect(ids.length).toBe(gossipLimits.digests);
      expect(new Set(ids).size).toBe(ids.length);
      expect(ids[0]).toBe('a');
      for (const id of ids) shown.add(id);
    }
    // A round misses a given member with probability 0.745, so 40 rounds miss that member with probability 1 in 128,000.
    expect(shown.size).toBe(1001);
  });

  it("fills each ack with as many states as fit, always including the sender's own state", () => {
    const a = newGossiper();
    populate(a, 1000);
    const syn: GossipMessage = { type: 'gossip-syn', clusterId: 'c1', digests: [], suspects: [] };
    const told = new Set<string>();
    for (let turn = 0; turn < 60; turn += 1) {
      const ack = onlyMessage(a.receive('stranger', syn, 0));
      const states = ack.type === 'gossip-ack' ? ack.states : [];
      expect(states.length).toBe(gossipLimits.states);
      expect(states.map(({ id }) => id)).toContain('a');
      for (const { id } of states) told.add(id);
    }
    expect(told.size).toBe(1001);
  });

  it('sends no unrequested states to a peer whose full list of digests may be only a sample', () => {
    const a = newGossiper();
    populate(a, 300);
    const digests = Array.from({ length: 256 }, (_, index) => ({ id: `m${index}`, generation: 1, heartbeat: 1 }));
    const ack = onlyMessage(a.receive('m0', { type: 'gossip-syn', clusterId: 'c1', digests, suspects: [] }, 0));
    expect(ack).toMatchObject({ digests: [], states: [] });
  });

  it('lists at most gossipLimits.suspects suspects in a message', () => {
    const a = newGossiper();
    populate(a, 200);
    populate(a, 200, 2);
    for (let now = 0; now < 90_000; now += 1000) a.tick(now);
    expect(a.members().filter(({ liveness }) => liveness === 'down').length).toBe(200);
    const syn: GossipMessage = { type: 'gossip-syn', clusterId: 'c1', digests: [], suspects: [] };
    expect(onlyMessage(a.receive('m0', syn, 90_000)).suspects.length).toBe(gossipLimits.suspects);
  });
});

describe('a table that is full', () => {
  it('still updates known members, and refuses the unknown members of a message with one table-full effect', () => {
    const a = newGossiper({ maxMembers: 2 });
    a.receive('b', tell([stateOf('b'), stateOf('c')]), 0);
    expect(a.receive('b', tell([stateOf('x'), stateOf('b', 2), stateOf('y')]), 10)).toEqual([
      { type: 'refused', from: 'b', reason: 'table-full', detail: '2 unknown members' },
    ]);
    expect(a.members().map(({ id, heartbeat }) => `${id} ${heartbeat}`)).toEqual(['a 0', 'b 2', 'c 1']);
  });

  it('does not request the states of unknown members', () => {
    const a = newGossiper({ maxMembers: 1 });
    a.receive('b', tell([stateOf('b')]), 0);
    const digests = [{ id: 'x', generation: 1, heartbeat: 1 }];
    const ack = onlyMessage(a.receive('b', { type: 'gossip-syn', clusterId: 'c1', digests, suspects: [] }, 10));
    expect(ack).toMatchObject({ digests: [] });
  });

  it('stops at 1024 other members by default when a peer invents 10,000', () => {
    const a = newGossiper();
    populate(a, 10_000);
    expect(a.members().length).toBe(1025);
    expect(a.statistics.refusals['table-full']).toBe(36);
  });
});

/** Values that are likely to break a validator. */
const hostileValue = fc.oneof(
  fc.anything({ withBigInt: true, withDate: true, withMap: true, withNullPrototype: true, withSparseArray: true }),
  fc.constantFrom<unknown>(
    2 ** 53,
    2 ** 53 - 1,
    -1,
    Number.NaN,
    Number.POSITIVE_INFINITY,
    '__proto__',
    'constructor',
    'a',
    'a'.repeat(100_000),
    '\ud800',
    Symbol.iterator,
    () => undefined,
    { length: 4_294_967_295 },
    new Proxy({}, { get: () => new Proxy([], {}) }),
    new Proxy(
      {},
      {
        get: () => {
          throw Proxy.revocable({}, {}).proxy as unknown as Error;
        },
      },
    ),
  ),
);

const fieldPaths = [
  ...['type', 'clusterId', 'digests', 'states', 'suspects'].map((name) => [name]),
  ...['digests', 'states', 'suspects'].map((name) => [name, '0']),
  ...['id', 'generation', 'heartbeat'].map((name) => ['digests', '0', name]),
  ...['id', 'generation', 'heartbeat', 'status', 'address'].map((name) => ['states', '0', name]),
];

/** Returns a valid message that introduces a new member, with the field at `path` replaced by `value`. */
function spoil(type: string, path: readonly string[], value: unknown): GossipMessage {
  const news = { ...stateOf('new'), generation: 3 };
  const message = {
    type,
    clusterId: 'c1',
    digests: [{ ...news }],
    states: [{ ...news }, stateOf('b', 9)],
    suspects: ['b'],
  };
  let target: object = message;
  for (const name of path.slice(0, -1)) target = (target as Record<string, object>)[name] as object;
  Reflect.set(target, path.at(-1) ?? '', value);
  return message as unknown as GossipMessage;
}

describe('Gossiper.receive with hostile input', () => {
  function victim(): Gossiper {
    const a = newGossiper();
    a.tick(0);
    a.receive('b', tell([stateOf('b'), stateOf('c')]), 10);
    return a;
  }

  it('never throws, and changes nothing when it refuses a message', { tags: 'thorough' }, async () => {
    const types = fc.constantFrom('gossip-syn', 'gossip-ack', 'gossip-ack2');
    let refusals = 0;
    await fc.assert(
      fc.property(types, fc.constantFrom(...fieldPaths), hostileValue, (type, path, value) => {
        const a = victim();
        const before = a.members();
        const effects = a.receive('b', spoil(type, path, value), 20);
        if (effects[0]?.type !== 'refused') return;
        refusals += 1;
        expect(effects).toHaveLength(1);
        expect(effects[0].detail.length).toBeLessThanOrEqual(80);
        expect(a.members()).toEqual(before);
        expect(a.activity).toBe('gossiping');
      }),
      { numRuns: 1500 },
    );
    expect(refusals).toBeGreaterThan(500);
  });

  it('accepts the test message without any corrupted field, which adds a new member', () => {
    const a = victim();
    const message = spoil('gossip-ack2', ['suspects'], []);
    expect(a.receive('b', message, 20)).toMatchObject([{ type: 'member-joined', member: { id: 'new' } }]);
  });

  it('refuses a value that is not a message as malformed', async () => {
    const a = victim();
    const before = a.members();
    await fc.assert(
      fc.property(hostileValue, (value) => {
        expect(a.receive('b', value as GossipMessage, 20)).toMatchObject([{ type: 'refused', reason: 'malformed' }]);
      }),
      { numRuns: 1000 },
    );
    expect(a.members()).toEqual(before);
  });

  it('refuses a message whose sender id is invalid or is the id of this member', () => {
    const a = victim();
    const message = tell([stateOf('new')]);
    for (const from of [undefined, 7, '', 'x'.repeat(65), '\ud800', {}] as unknown as string[]) {
      expect(a.receive(from, message, 20)).toEqual([
        { type: 'refused', from: '', reason: 'malformed', detail: 'from' },
      ]);
    }
    expect(a.receive('a', message, 20)).toEqual([{ type: 'refused', from: 'a', reason: 'own-id', detail: 'from' }]);
    expect(a.member('new')).toBeUndefined();
  });

  it('accepts ids such as __proto__ without polluting prototypes', () => {
    const a = victim();
    const names = ['__proto__', 'constructor', 'toString', 'hasOwnProperty'];
    a.receive('b', tell(names.map((name) => stateOf(name))), 20);
    expect(a.members().map(({ id }) => id)).toEqual([
      '__proto__',
      'a',
      'b',
      'c',
      'constructor',
      'hasOwnProperty',
      'toString',
    ]);
    expect(Object.keys(Object.prototype)).toEqual([]);
    expect(({} as Record<string, unknown>)['generation']).toBeUndefined();
  });

  it('copies states, so that later changes by the sender have no effect', () => {
    const a = victim();
    const state = { ...stateOf('new') };
    a.receive('b', tell([state]), 20);
    state.address = 'evil:1';
    Object.assign(state, { generation: 2 ** 53 });
    expect(a.member('new')).toMatchObject({ address: 'new:1', generation: 1 });
  });
});
