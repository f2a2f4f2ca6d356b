/** Computing a ring takes long, so it must yield to requests. */
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { TimeSlices } from '../../base/time-slices.ts';
import { firstTopology } from '../../cluster/topology/first-topology.ts';
import { RingTopology } from '../../cluster/topology/ring-topology.ts';
import { VirtualTime } from '../../testing/virtual-time.ts';
import { MovePlans } from './move-plans.ts';

const idOf = (n: number): string => `00000000-0000-4000-8000-00000000000${n}`;
const topology = new RingTopology(
  firstTopology({
    clusterId: idOf(0),
    partitions: 64,
    members: [1, 2, 3, 4, 5, 6, 7, 8].map((n) => ({ id: idOf(n), name: `m${n}`, address: `m:${n}`, weight: 1 })),
    keyspaces: [{ id: 1, name: 'default', replicas: 3 }],
  }),
);

/** Turns of the event loop until it is done, where the first steps take long. */
async function turnsFor(ask: (plans: MovePlans) => Promise<unknown>, stateOfSecond = 'alive'): Promise<number> {
  const timers = new VirtualTime();
  let now = 0;
  const clock = { monotonicMs: () => (now = Math.min(100, now + 10)), wallMs: () => now };
  const ready = (): boolean => true;
  const plans = new MovePlans({
    room: { isKnown: false },
    ...{ self: idOf(1), clock, ready, slices: new TimeSlices({ clock, ready, timers }) },
    topology: () => topology,
    addresses: { applyTo: (state: object) => state },
    stateOf: (member: string) => (member === idOf(2) ? stateOfSecond : 'alive'),
    handshake: { checkReaders: () => undefined },
    engine: { stats: () => ({ memtableBytes: 0, runBytes: 0, valueBytes: 0, garbageBytes: 0 }) },
    agree: (next: (state: object) => object, _: number, done: (state: object) => void) => done(next(topology.state)),
  } as unknown as ConstructorParameters<typeof MovePlans>[0]);
  let [turns, isDone] = [0, false];
  const asked = ask(plans).then(() => (isDone = true));
  for (; !isDone && turns < 100; turns += 1) {
    await setImmediate();
    timers.advance(0);
  }
  await asked;
  return turns;
}

it.each([
  ['another weight', { kind: 'weigh', name: 'm1', weight: 2 }, 'alive'],
  ['a removal', { kind: 'remove', name: 'm2' }, 'unheard'],
] as const)('%s is proposed when its ring is computed, which takes more than one turn', async (_, change, second) => {
  const turns = await turnsFor((plans) => new Promise((done) => plans.changeMembers(change, 5000, done)), second);
  expect(turns).toBeGreaterThan(1);
});

it('a dry run takes more than one turn', async () => {
  const turns = await turnsFor((plans) => plans.preview({ kind: 'weigh', name: 'm3', weight: 2 }));
  expect(turns).toBeGreaterThan(1);
});
