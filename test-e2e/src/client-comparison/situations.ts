/** The situations in which the clients are compared. Each client makes the same calls in them. */
import type { CallOptions } from '@kv/client-sdk';
import type { Fault } from '@kv/simulation/internal';
import type { Program, Situation } from './run-situation.ts';

const keys = 16;
const smallValue = 'v'.repeat(100);
const narrowLink = { megabitsPerSecond: 12 } as const;
const distantLink = { roundTripMs: 300 } as const;
const frozen = { kind: 'freeze', frozenMs: 4000 } as const;

export const situations: readonly Situation[] = [
  {
    // No increment can succeed. The caller may repeat a rejected one, but not an unknown one.
    name: 'outage/increments',
    seeds: 3,
    prepare: (program) => inTurn(20, () => program.strong.increment('quota', 1, { max: 1e9 })),
    run(program) {
      for (const node of [1, 2]) program.fault(node, frozen, frozen.frozenMs);
      const charge = (n: number) => program.strong.increment('quota', 1 + (n % 7), { max: 1e9, timeoutMs: 1000 });
      return atIntervals(program, 60, 50, charge);
    },
  },
  {
    name: 'outage/atomic',
    prepare: ({ strong }) => strong.set('state', 0),
    run(program) {
      for (const node of [1, 2]) program.fault(node, frozen, frozen.frozenMs);
      const change = (n: number) => program.strong.atomic().set('state', n).set(`log-${n}`, n);
      return atIntervals(program, 60, 50, (n) => change(n).commit({ timeoutMs: 1000 }));
    },
  },
  {
    name: 'outage/restart',
    prepare: warmUp,
    run(program) {
      for (const node of [0, 1, 2]) program.fault(node, { kind: 'restart', isClean: false, downMs: 1000 }, 1000);
      return atIntervals(program, 120, 25, (n) => anyCall(program, n));
    },
  },
  {
    // The sets wait for each other, and have 3 s left when the node resumes.
    name: 'stall/five-sets',
    nodes: 1,
    prepare: ({ strong }) => strong.set('state', 0),
    run(program) {
      program.fault(0, frozen, frozen.frozenMs);
      return atIntervals(program, 5, 0, (n) => program.strong.set('state', n, { timeoutMs: 7000 }));
    },
  },
  {
    name: 'stall/one-of-three',
    seeds: 4,
    prepare: warmUp,
    run: (program) => besideBadNode(program, frozen),
  },
  {
    name: 'stall/large-gets',
    async prepare(program) {
      await inTurn(keys, (n) => program.eventual.set(`key-${n}`, program.random.bytes(70_000)));
      await inTurn(2 * keys, () => program.eventual.get(anyKey(program)));
    },
    run(program) {
      program.fault(0, frozen, frozen.frozenMs);
      return inTurn(keys, (n) => program.call(() => program.eventual.get(`key-${n}`)));
    },
  },
  {
    name: 'slow-node/cpu',
    seeds: 4,
    prepare: warmUp,
    run: (program) => besideBadNode(program, { kind: 'slow-cpu', factor: 100 }),
  },
  {
    name: 'slow-node/link',
    prepare: warmUp,
    run: (program) => besideBadNode(program, { kind: 'slow-link', oneWayMs: 100 }),
  },
  {
    // The large answer arrives as fast as the link allows, so a second copy only slows it down. Only the large gets count as calls.
    name: 'narrow-link/large-get',
    uplink: narrowLink,
    async prepare(program) {
      await inTurn(2, (n) => program.eventual.set(`large-${n}`, program.random.bytes(1e6)));
      await inTurn(keys, (n) => program.eventual.set(`key-${n}`, smallValue));
    },
    run: (program) =>
      inTurn(2, async (n) => {
        await inTurn(100, () => program.eventual.get(anyKey(program)));
        await program.call(() => program.eventual.get(`large-${n}`));
      }),
  },
  {
    // An early hedge may fetch a value of this size, but not once the answer has begun to arrive.
    name: 'narrow-link/medium-get',
    uplink: narrowLink,
    async prepare(program) {
      await program.eventual.set('medium', program.random.bytes(60_000));
      await warmUp(program);
      await inTurn(200, () => program.eventual.get(anyKey(program)));
    },
    run: (program) => program.call(() => program.eventual.get('medium')),
  },
  {
    name: 'narrow-link/uploads',
    uplink: narrowLink,
    prepare: warmUp,
    run(program) {
      const value = program.random.bytes(50_000);
      return atIntervals(program, 60, 0, (n) => program.eventual.set(`upload-${n}`, value));
    },
  },
  {
    name: 'distance/mixed',
    uplink: distantLink,
    prepare: warmUp,
    run: (program) => atIntervals(program, 120, 10, (n) => anyCall(program, n, { timeoutMs: 2000 })),
  },
  {
    name: 'distance/one-key',
    uplink: distantLink,
    prepare: ({ strong }) => strong.set('state', 0),
    run: (program) => atIntervals(program, 60, 50, (n) => program.strong.set('state', n, { timeoutMs: 2000 })),
  },
  {
    // About two of five calls must fail. Near the nodes' capacity, chance decides how many do. So slow the nodes down if writes get cheaper.
    name: 'overload/timeouts',
    seeds: 3,
    slowdown: 250,
    prepare: warmUp,
    run: (program) => atIntervals(program, 300, 16, (n) => newWrite(program, n, { timeoutMs: 2000 })),
  },
  {
    // The default timeout pauses while a call waits for busy nodes.
    name: 'overload/burst',
    slowdown: 200,
    prepare: warmUp,
    run: (program) => atIntervals(program, 250, 0, (n) => newWrite(program, n)),
  },
];

/** Stores the keys, and lets the client learn the latencies of the nodes. */
async function warmUp(program: Program): Promise<void> {
  for (const keyspace of [program.eventual, program.strong])
    await inTurn(keys, (n) => keyspace.set(`key-${n}`, smallValue));
  await inTurn(keys, (n) => program.eventual.get(`key-${n}`));
}

/**
 * Many calls begin before the client can know of the fault. Otherwise chance would decide whether the slowest kind of call is among
 * them, and the p99 would jump from seed to seed.
 */
async function besideBadNode(program: Program, fault: Fault): Promise<void> {
  const [first, later, intervalMs] = [40, 120, 25];
  const options = { timeoutMs: 2000 };
  program.fault(0, fault, later * intervalMs);
  await Promise.all([
    atIntervals(program, first, 0, (n) => anyCall(program, n, options)),
    atIntervals(program, later, intervalMs, (n) => anyCall(program, first + n, options)),
  ]);
}

function anyKey({ random }: Program): string {
  return `key-${random.integer(0, keys - 1)}`;
}

/** A get or a set, in either keyspace. */
function anyCall(program: Program, n: number, options?: CallOptions): Promise<unknown> {
  if (program.random.chance(0.5)) return newWrite(program, n, options);
  return program.random.pick([program.eventual, program.strong]).get(anyKey(program), options);
}

/** Its key is new, so that it does not wait for an earlier write. */
function newWrite({ eventual, strong }: Program, n: number, options?: CallOptions): Promise<unknown> {
  return (n % 2 === 0 ? eventual : strong).set(`new-${n}`, smallValue, options);
}

async function inTurn(count: number, step: (n: number) => Promise<unknown>): Promise<void> {
  for (let n = 0; n < count; n += 1) await step(n);
}

/** Begins each call on time, however long the earlier ones take. */
async function atIntervals(
  { call, sleep }: Program,
  count: number,
  intervalMs: number,
  make: (n: number) => Promise<unknown>,
): Promise<void> {
  await Promise.all(Array.from({ length: count }, (_, n) => sleep(n * intervalMs).then(() => call(() => make(n)))));
}
