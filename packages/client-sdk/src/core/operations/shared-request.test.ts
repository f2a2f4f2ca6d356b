import { formatVersion } from '@kv/quorum';
import type { Message } from '@kv/wire';
import type { ChangeDecision, OrderedChange } from '@kv/wire/internal';
import * as fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import { refuse } from '../../testing/fake-answers.ts';
import { type Behaviour, FakeCluster } from '../../testing/fake-cluster.ts';
import type { KvClient } from '../api/client.ts';
import type { Keyspace } from '../api/keyspace.ts';
import type { KvError } from '../values/errors.ts';

const roundTripMs = 40;

let cluster: FakeCluster;
let kv: KvClient;
let strong: Keyspace;
/** The writes that the key has applied, in that order. */
let applied: string[];
/** The writes of each request that has reached a node. */
let requests: string[][];
/** The decisions that the key remembers, by operation id. */
let decided: Map<string, ChangeDecision>;

const times = <Item>(count: number, make: (n: number) => Item): Item[] =>
  Array.from({ length: count }, (_, n) => make(n));

function changesIn(message: Message): readonly OrderedChange[] {
  if (message.type === 'change') return [{ ...message, operation: message.operation! }];
  return message.type === 'ordered-changes' ? message.changes : [];
}

function labelOf({ to }: OrderedChange): string {
  if (to.type === 'put') return new TextDecoder().decode(to.value.subarray(0, 8));
  return to.type === 'add' ? `+${to.by}` : to.type;
}

/** Decides a change: a conditional change always fails, and an applied change gets the number of writes so far as its sum. */
function decide(change: OrderedChange): ChangeDecision {
  const id = formatVersion(change.operation);
  if (change.condition.type !== 'none') return { outcome: 'conflict' };
  if (!decided.has(id))
    decided.set(id, { outcome: 'applied', version: change.operation, count: applied.push(labelOf(change)) });
  return decided.get(id)!;
}

const serve: Behaviour = (message) => {
  const [decisions, receipt] = [changesIn(message).map(decide), cluster.receipt(2, 2)];
  if (message.type === 'change') return { type: 'change-reply', receipt, ...decisions[0]! };
  return { type: 'ordered-changes-reply', outcome: 'decided', decisions, receipt };
};
const loseReply: Behaviour = (...request) => (serve(...request), 'break');

/** Answers the requests that contain the write with this label with these faults, one fault per request. */
function disturb(label: string, ...faults: Behaviour[]): void {
  cluster.everywhere((message, node) => {
    const labels = changesIn(message).map(labelOf);
    requests.push(labels);
    return ((labels.includes(label) && faults.shift()) || serve)(message, node);
  });
}

function outcomes(calls: readonly Promise<unknown>[]): Promise<string[]> {
  const failed = ({ code, outcome }: KvError): string => `${code} ${outcome}`;
  return cluster.settle(Promise.all(calls.map((call) => call.then(() => 'ok', failed))));
}

/** An increment whose bounds differ from those of other amounts, so that such increments must keep their order. */
const charge = (by: number, options = {}) => strong.increment('k', by, { max: 1e9 + by, ...options });

async function start(): Promise<void> {
  cluster = new FakeCluster();
  cluster.further.push({ ...cluster.topology().keyspaces[0]!, id: 2, name: 'strong', mode: 'strong', sloppy: false });
  for (const node of cluster.nodes) {
    node.worksForMs = roundTripMs - 2;
  }
  [applied, requests, decided] = [[], [], new Map<string, ChangeDecision>()];
  disturb('');
  kv = await cluster.connect();
  strong = kv.keyspace('strong');
}

async function roundTripsOf(calls: () => Promise<unknown>[]): Promise<number> {
  const before = cluster.time.now;
  expect(new Set(await outcomes(calls()))).toEqual(new Set(['ok']));
  return Math.floor((cluster.time.now - before) / roundTripMs);
}

beforeEach(() => start());

describe('the waiting writes of a strong key', () => {
  const kinds = {
    set: (n: number) => [`${n}`, strong.set('k', n)] as const,
    delete: () => ['delete', strong.delete('k')] as const,
    charge: (n: number) => [`+${n}`, charge(n)] as const,
    'equal charge': () => ['+1', charge(1)] as const,
  };
  type Kind = keyof typeof kinds;

  it('need at most 80 round trips for a thousand writes of any mix, and keep their order', {
    tags: 'thorough',
  }, async () => {
    const stretch = fc.tuple(
      fc.constantFrom(...(Object.keys(kinds) as Kind[])),
      fc.constantFrom(1, 1, 2, 8, 9, 14, 40),
    );
    const property = fc.property(fc.array(stretch, { minLength: 1, maxLength: 5 }), async (stretches) => {
      await start();
      const pattern = stretches.flatMap(([kind, length]) => times(length, () => kind));
      const writes = times(1000, (n) => kinds[pattern[n % pattern.length]!](n + 2));
      expect(await roundTripsOf(() => writes.map(([, call]) => call))).toBeLessThanOrEqual(80);
      // The client may skip only a blind write that another blind write directly follows.
      const labels = writes.map(([label]) => label);
      const withoutReplaced = (some: string[]) =>
        some.filter((label, n) => label.startsWith('+') || (some[n + 1] ?? '+').startsWith('+'));
      expect(withoutReplaced(applied)).toEqual(withoutReplaced(labels));
    });
    await fc.assert(property, { numRuns: 12, examples: [[[['charge', 1]]]] });
  });

  it('each get their own outcome', async () => {
    const calls = [charge(1), charge(2), strong.set('k', 0, { ifAbsent: true }), charge(3)];
    expect(await outcomes(calls)).toEqual(['ok', 'ok', 'CONFLICT rejected', 'ok']);
    expect([await calls[1], await calls[3], requests]).toEqual([2, 3, [['+1'], ['+2', '0', '+3']]]);
  });

  it('share a request only up to 64 KiB', async () => {
    await outcomes(times(6, (n) => strong.set('k', `${n}`.repeat(30_000))));
    expect(requests.map(({ length }) => length)).toEqual([1, 2, 2, 1]);
  });

  it('send only two requests in sequence for 200 sets of 100 kB, because overwritten values are skipped', async () => {
    const value = 'x'.repeat(100_000);
    expect(await roundTripsOf(() => times(200, () => strong.set('k', value, { timeoutMs: 300 })))).toBe(2);
  });

  it('do not share the conflict of an earlier write if another write came in between', async () => {
    const validate = (value: unknown) => Promise.resolve({ value });
    const checked = kv.keyspace('strong', { schema: { '~standard': { version: 1, vendor: 'test', validate } } });
    const create = (digit: string) => checked.set('k', digit.repeat(40_000), { ifAbsent: true });
    await outcomes([checked.set('k', 1), create('2'), checked.delete('k'), create('3')]);
    expect(requests.map(({ length }) => length)).toEqual([1, 2, 1]);
  });

  it('fail at their default timeout, even if a call with a longer timeout waits with them and other keys make progress', async () => {
    disturb('+2', ...times(1000, () => refuse('NOT_READY')));
    let outcome: string | undefined;
    void Promise.allSettled([
      charge(1),
      charge(2).catch(({ code }: KvError) => (outcome = code)),
      charge(3, { timeoutMs: 300_000 }),
    ]);
    while (cluster.time.now < 6000) await cluster.settle(strong.set('other', 0));
    expect(outcome).toBe('NOT_READY');
  });

  it('keep their order if their keyspace is created again', async () => {
    disturb(
      '+2',
      (...request) => {
        cluster.further[0] = { ...cluster.further[0]!, id: 3 };
        cluster.epoch += 1;
        return refuse('UNKNOWN_KEYSPACE')(...request);
      },
      refuse('BUSY'),
    );
    expect(await outcomes(times(4, (n) => charge(n + 1)))).toEqual(times(4, () => 'ok'));
    expect(applied).toEqual(['+1', '+2', '+3', '+4']);
  });
});

/** Makes the nodes answer no write during the next `ms` milliseconds. */
function stallFor(ms: number): void {
  const endsAt = cluster.time.now + ms;
  cluster.everywhere((message, node) => {
    node.worksForMs = Math.max(roundTripMs, endsAt - cluster.time.now);
    requests.push(changesIn(message).map(labelOf));
    return serve(message, node);
  });
}

describe('in an outage', () => {
  const silence: Behaviour = () => 'silence';
  const undecided: Behaviour = () => ({
    type: 'change-reply',
    outcome: 'unavailable',
    reason: 'deadline',
    receipt: cluster.receipt(2, 1),
  });

  /** Writes to the key 20 times a second, and returns the outcomes. */
  async function keepCharging(
    count: number,
    options: object,
    write: (n: number, options: object) => Promise<unknown> = charge,
  ): Promise<string[]> {
    const calls = times(count, async (n) => {
      await new Promise<void>((resume) => cluster.time.set(50 * n, resume));
      return write(n + 1, options);
    });
    return outcomes(calls);
  }
  const countOf = (all: string[], outcome: string) => all.filter((each) => each.endsWith(outcome)).length;

  it.each([
    [{ timeoutMs: 1000 }, 60, 4],
    [{}, 200, 3],
  ])(
    'only one write per timeout period ends with an unknown outcome, with the options %o',
    async (options, count, unknown) => {
      cluster.everywhere(silence);
      const ended = await keepCharging(count, options);
      expect([countOf(ended, 'unknown'), countOf(ended, 'rejected')]).toEqual([unknown, count - unknown]);
    },
  );

  it('few writes end as unknown if the nodes time out and reject the writes', async () => {
    cluster.everywhere(undecided);
    for (const node of cluster.nodes) node.worksForMs = 900;
    cluster.route = () => 'dropped';
    expect(countOf(await keepCharging(60, { timeoutMs: 1000 }), 'unknown')).toBeLessThanOrEqual(5);
  });

  it('the writes that still have time when the outage ends succeed, and share requests again', async () => {
    stallFor(1600);
    const ended = await keepCharging(40, { timeoutMs: 1000 });
    expect(new Set(ended.slice(15))).toEqual(new Set(['ok']));
    expect(Math.max(...requests.map(({ length }) => length))).toBeGreaterThan(10);
  });

  it('few atomic changes end as unknown', async () => {
    strong = (await cluster.connect()).keyspace('strong');
    cluster.everywhere(silence);
    const commit = (n: number, options: object) => strong.atomic().set('k', n).set(`log-${n}`, n).commit(options);
    expect(countOf(await keepCharging(60, { timeoutMs: 1000 }, commit), 'unknown')).toBe(6);
  });

  it('the request that probes the unavailable key ends when its caller aborts', async () => {
    disturb('+1', silence, silence, silence);
    const first = outcomes([charge(1, { timeoutMs: 1000 })]);
    const aborter = new AbortController();
    const calls = [charge(2, { timeoutMs: 60_000, signal: aborter.signal }), charge(3, { timeoutMs: 2000 })];
    const ended = Promise.allSettled(calls);
    await first;
    disturb('+2', ...times(9, () => silence));
    cluster.time.set(100, () => aborter.abort());
    expect((await cluster.settle(ended)).map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
  });

  it('the request that probes the unavailable key ends when no write waits for its answer', async () => {
    cluster.everywhere(silence);
    await keepCharging(3, { timeoutMs: 1000 });
    const sent = () => cluster.nodes.flatMap((node) => node.got('change')).length;
    const before = sent();
    cluster.everywhere(serve);
    for (const node of cluster.nodes) cluster.stop(node);
    for (const node of cluster.nodes) node.isUp = true;
    await cluster.time.pass(2000);
    expect(sent()).toBe(before);
  });
});

it.each([0, 30])(
  'waiting writes succeed after a stall of over half their timeout, with %i other writes pending',
  async (others) => {
    await outcomes([strong.set('k', 0)]);
    stallFor(4000);
    const calls = [
      ...times(others, (n) => strong.set(`other-${n}`, n)),
      ...times(5, (n) => strong.set('k', n, { timeoutMs: 7000 })),
    ];
    expect(new Set(await outcomes(calls))).toEqual(new Set(['ok']));
  },
);

describe('a shared request', () => {
  it('is repeated with the same stamps and no further write after a lost reply', async () => {
    let later: Promise<number> | undefined;
    disturb('+2', (...request) => ((later = charge(4)), loseReply(...request)));
    await outcomes([charge(1), charge(2), charge(3)]);
    await outcomes([later!]);
    expect(requests).toEqual([['+1'], ['+2', '+3'], ['+2', '+3'], ['+4']]);
    expect(applied).toEqual(['+1', '+2', '+3', '+4']);
  });

  it('is not split after a lost reply if the other nodes refuse it', async () => {
    const stop: Behaviour = (message, node) => (serve(message, node), cluster.stop(node), 'silence');
    disturb('+2', stop, ...times(1000, () => refuse('FORBIDDEN')));
    expect(await outcomes([charge(1), charge(2), charge(3)])).toEqual([
      'ok',
      ...times(2, () => 'WRITE_UNKNOWN unknown'),
    ]);
    expect(new Set(requests.slice(1).map(String))).toEqual(new Set(['+2,+3']));
    expect(applied).toEqual(['+1', '+2', '+3']);
  });

  const forget: Behaviour = ({ type }) => ({
    type: type === 'change' ? 'change-reply' : 'ordered-changes-reply',
    ...{ outcome: 'unknown', reason: 'forgotten', receipt: cluster.receipt(2, 2) },
  });

  const decideFirst: Behaviour = (message) => ({
    ...{ type: 'ordered-changes-reply', outcome: 'decided', receipt: cluster.receipt(2, 2) },
    decisions: changesIn(message).slice(0, 1).map(decide),
  });

  it('keeps its stamps after a lost reply, and fails at once with WRITE_UNKNOWN if the retry is answered with `forgotten`', async () => {
    disturb('+2', loseReply, forget);
    expect(await outcomes(times(3, (n) => charge(n + 1)))).toEqual(['ok', ...times(2, () => 'WRITE_UNKNOWN unknown')]);
    expect(applied).toEqual(['+1', '+2', '+3']);
    expect(cluster.time.now).toBeLessThan(5 * roundTripMs);
  });

  it.each<[string, Behaviour[]]>([
    ['at once', [decideFirst]],
    ['after a lost reply', [(...request) => (decideFirst(...request), 'break'), decideFirst]],
  ])('resends the writes that a reply leaves undecided, if that reply arrives %s', async (_, faults) => {
    disturb('+3', ...faults);
    expect(await outcomes(times(4, (n) => charge(n + 1)))).toEqual(times(4, () => 'ok'));
    expect([requests.at(-1), applied]).toEqual([
      ['+3', '+4'],
      ['+1', '+2', '+3', '+4'],
    ]);
  });

  it('succeeds even if the nodes refuse every operation id from before the present millisecond as `forgotten`', async () => {
    cluster.everywhere((message, node) => {
      const isOld = changesIn(message)[0]!.operation.ms < cluster.time.clock.wallMs();
      return (isOld ? forget : serve)(message, node);
    });
    expect(await outcomes(times(3, (n) => charge(n + 1)))).toEqual(['ok', 'ok', 'ok']);
  });
});

describe.each<[string, number, (n: number, options: object) => Promise<unknown>]>([
  ['increments', 5, (n, options) => charge(n, options)],
  ['a backlog of sets', 50, (n, options) => strong.set('k', n, options)],
])('among %s, no other call fails if the last call', (_, count, write) => {
  const label = count === 5 ? `+${count}` : `${count}`;
  const burst = (options: object) =>
    outcomes(times(count, (n) => write(n + 1, n + 1 === count ? options : { timeoutMs: 5000 })));
  const allButLast = (outcome: string) => [...times(count - 1, () => 'ok'), outcome];

  it.each<[string, Behaviour]>([
    ['arrives', serve],
    ['is lost', loseReply],
  ])('is aborted in flight, and the reply %s', async (_fate, fate) => {
    const abort = new AbortController();
    disturb(label, (...request) => (abort.abort(), fate(...request)));
    expect(await burst({ signal: abort.signal })).toEqual(allButLast('ABORTED unknown'));
    expect(applied.filter((each) => each === label)).toHaveLength(1);
  });

  it('is aborted between two attempts, and the aborted write is not sent again', async () => {
    const abort = new AbortController();
    disturb(
      label,
      (...request) => (cluster.time.set(roundTripMs + 1, () => abort.abort()), refuse('BUSY')(...request)),
    );
    expect(await burst({ signal: abort.signal })).toEqual(allButLast('ABORTED rejected'));
    expect(applied.at(-1)).toBe(label.replace(`${count}`, `${count - 1}`));
  });

  it('times out in flight', async () => {
    disturb(
      label,
      () => 'silence',
      () => 'silence',
    );
    expect(await burst({ timeoutMs: 3.5 * roundTripMs })).toEqual(allButLast('WRITE_UNKNOWN unknown'));
  });

  it('has too little time left to be sent', async () => {
    expect(await burst({ timeoutMs: 1.5 * roundTripMs })).toEqual(allButLast('TIMEOUT rejected'));
    expect(applied).not.toContain(label);
  });

  it('is refused', async () => {
    disturb(label, refuse('FORBIDDEN'), refuse('FORBIDDEN'));
    expect(await burst({})).toEqual(allButLast('FORBIDDEN rejected'));
  });
});

it('a refusal after a lost reply makes all writes of a shared request unknown, and no write is resent alone', async () => {
  disturb('delete', () => 'break', refuse('FORBIDDEN'));
  const results = await outcomes([charge(1), charge(2), strong.delete('k')]);
  expect([results, applied]).toEqual([['ok', 'WRITE_UNKNOWN unknown', 'WRITE_UNKNOWN unknown'], ['+1']]);
});

it('a deletion succeeds on a full disk even if it shared its request with a set', async () => {
  const full: Behaviour = (message) => {
    const receipt = cluster.receipt(2, 0);
    const replicas = receipt.replicas.map((each) => ({ ...each, answer: 'refused' as const, reason: 'DISK_FULL' }));
    const reply = { outcome: 'unavailable', reason: 'too-few-replicas', receipt: { ...receipt, replicas } } as const;
    return { type: message.type === 'change' ? 'change-reply' : 'ordered-changes-reply', ...reply };
  };
  disturb('5', ...times(100, () => full));
  expect(await outcomes([charge(1), strong.delete('k'), strong.set('k', 5)])).toEqual([
    'ok',
    'ok',
    'DISK_FULL rejected',
  ]);
});

it('a skipped write is rejected if the outcome of the write that replaces it stays unknown', async () => {
  disturb('19', ...times(100, (): Behaviour => () => 'break'));
  const results = await outcomes(times(20, (n) => strong.set('k', n, { timeoutMs: 1000 })));
  expect([results[0], results.at(-1), applied]).toEqual(['ok', 'WRITE_UNKNOWN unknown', ['0']]);
  expect(results.slice(1, -1).every((result) => result.endsWith('rejected'))).toBe(true);
});
