/** A round of three owners prepares only at its proposer while all is well, and at a majority otherwise. */
import type { StorageEngine } from '@kv/lsm-storage/core';
import { RegisterOperation } from '@kv/quorum';
import { decodeFrame, type Message } from '@kv/wire';
import { failedForDiskSpace } from '@kv/wire/internal';
import { afterEach, expect, it, vi } from 'vitest';
import type { ChangeRequest, ChangeResult } from '../../base/requests.ts';
import { Handshake } from '../../cluster/calls/handshake.ts';
import { Responsiveness } from '../../cluster/calls/responsiveness.ts';
import { defaultStrategies, type Strategies } from '../../node/strategies.ts';
import { Losses } from '../../replica/ranges/losses.ts';
import {
  begin,
  bytes,
  change,
  cluster,
  get,
  hooks,
  keyspace,
  resultOf,
  set,
  start,
  until,
} from '../../testing/atomic-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';

let first: TestMember;
let second: TestMember;
let third: TestMember;
/** Keys that have no register yet, and the first owner `first`. */
let keys: string[];
/** The prepares and accepts between nodes. */
let sent: string[];
const full = new Set<TestMember>();

afterEach(() => cluster.close());

async function startWarm(planted: Partial<Strategies> = {}, settings: object = {}): Promise<void> {
  full.clear();
  await start({ diskSpace: (member) => ({ free: full.has(member) ? 1 : 1e8, total: 1e8 }), ...settings }, planted);
  hooks.hopMs = 1;
  [first, second, third] = cluster.placesOf('a').owners as [TestMember, TestMember, TestMember];
  const all = Array.from({ length: 300 }, (_, index) => `key ${index}`);
  keys = all.filter((key) => cluster.placesOf(key).owners[0] === first);
  sent = [];
  cluster.tap((message) => {
    if (message.type === 'prepare') sent.push('prepare');
    if (message.type === 'accept') sent.push(message.base === undefined ? 'accept' : 'conditional');
  });
  await put(newKey(), 'warm');
  await pass(10);
  sent.length = 0;
}

const newKey = (): string => keys.pop() ?? expect.fail('no key is left');

function pass(ms: number): Promise<void> {
  const end = cluster.time.monotonicMs() + ms;
  return until(() => cluster.time.monotonicMs() >= end);
}

function put(key: string, value: string, more: Partial<ChangeRequest> = {}, at = first): Promise<ChangeResult> {
  const to = { type: 'put', value: bytes(value), contentType: 'text/plain' } as const;
  return resultOf(
    begin<ChangeResult>((...ends) => at.node?.change({ keyspace, key: bytes(key), to, ...more }, ...ends)),
  );
}

function drop(member: TestMember, isLost: (message: Message) => boolean): void {
  member.intercept = (frame, from) => isLost(decodeFrame(frame).message) || member.node?.receive(from, frame);
}

/** Stores a value that the first owner misses. A condition that is a function is not forwarded. */
async function putBesideFirst(key: string, value: string): Promise<void> {
  drop(first, ({ type }) => type === 'accept');
  const result = await put(key, value, { condition: { type: 'test', holds: () => true } }, second);
  expect(result.outcome).toBe('applied');
  await pass(10);
  first.intercept = undefined;
  sent.length = 0;
}

it('a put of a new key sends one message to each other owner, and all three store it', async () => {
  await startWarm();
  const key = newKey();
  expect(await put(key, 'value')).toMatchObject({ outcome: 'applied' });
  expect(sent).toEqual(['conditional', 'conditional']);
  await pass(10);
  await cluster.kill(third);
  expect(await get(first, key)).toBe('value');
  expect(first.node?.counters.readsConfirmed).toBe(0);
});

it('a proposer that has missed a value prepares, and reports the conflict with that value', async () => {
  await startWarm();
  const key = newKey();
  await putBesideFirst(key, 'missed');
  const result = await put(key, 'other', { condition: { type: 'absent' } });
  expect(result).toMatchObject({ outcome: 'conflict', current: { value: bytes('missed') } });
  expect(sent).toEqual(['conditional', 'conditional', 'prepare', 'prepare', 'accept', 'accept']);
  expect(await get(first, key)).toBe('missed');
});

it('a change that both other owners have refused counts as not made, although it fitted the old copy of its proposer', async () => {
  await startWarm();
  const key = newKey();
  const operation = { ms: cluster.time.wallMs(), counter: 0, actor: 'c'.repeat(32) };
  await pass(5);
  for (let count = 0; count < 70; count += 1) await putBesideFirst(key, 'missed');
  // The client repeats only a forgotten change with a new id.
  expect(await put(key, 'late', { operation })).toMatchObject({ outcome: 'unknown', reason: 'forgotten' });
  expect(sent.slice(0, 3)).toEqual(['conditional', 'conditional', 'prepare']);
  expect(await get(first, key)).toBe('missed');
});

/** A planted bug: the proposer answers a change that writes nothing as soon as it has read its own copy. */
const trustingOwnCopy: Strategies['registerOperation'] = (voters, change, options) => {
  const operation = new RegisterOperation(voters, change, options);
  const receive = operation.receive.bind(operation);
  operation.receive = (voter, ballot, reply) => {
    if (voter !== options.own || reply.type !== 'promised') return receive(voter, ballot, reply);
    const value = reply.accepted?.value;
    const { next, result } = change(value);
    if (next !== undefined) return receive(voter, ballot, reply);
    return [{ type: 'answer', result: { outcome: 'done', result, value, ballot: undefined } }];
  };
  return operation;
};

it.each([
  ['the newest value', 'missed', {}],
  ['an old value if the proposer trusts its own copy', 'second', { registerOperation: trustingOwnCopy }],
])('a condition that can never hold again is refused with %s', async (_, expected, planted) => {
  await startWarm({ lastRoundsBytes: 0, ...planted });
  const key = newKey();
  const replaced = await put(key, 'first');
  await put(key, 'second');
  await pass(10);
  await putBesideFirst(key, 'missed');
  const version = replaced.outcome === 'applied' ? replaced.version : expect.fail('the first put has failed');
  const result = await put(key, 'other', { condition: { type: 'version', version } });
  expect(result).toMatchObject({ outcome: 'conflict', current: { value: bytes(expected) } });
});

it.each([
  ['keeps', 'missed', false],
  ['without its rule overwrites', 'other', true],
])('an owner that has lost the newest value %s that value', async (_, expected, ignoresLosses) => {
  const engines: StorageEngine[] = [];
  const losses: Losses[] = [];
  await startWarm({
    engine: (engine) => (engines.push(engine), engine),
    losses: (engine) => (losses.push(new Losses(engine)), losses.at(-1) as Losses),
    acceptorStore: (parts) =>
      defaultStrategies.acceptorStore(ignoresLosses ? { ...parts, losses: { covers: () => false } } : parts),
  });
  const [key, index] = [newKey(), cluster.members.indexOf(second)];
  const apply = vi.spyOn(engines[index]!, 'apply');
  await putBesideFirst(key, 'missed');
  await engines[index]!.delete(apply.mock.lastCall![0]);
  const lost = vi.spyOn(losses[index]!, 'covers').mockReturnValue(true);
  third.intercept = (frame, from) => void cluster.time.set(5, () => third.node?.receive(from, frame));
  await put(key, 'other', { condition: { type: 'absent' } });
  lost.mockRestore();
  await pass(20);
  third.intercept = undefined;
  expect(await get(first, key)).toBe(expected);
});

it('a node of release 12 gets no conditional accept, and neither does the third owner', async () => {
  await startWarm();
  using _ = vi
    .spyOn(Handshake.prototype, 'knowsRelease')
    .mockImplementation((member, release) => release <= (member === third.id ? 12 : 13));
  expect(await put(newKey(), 'value')).toMatchObject({ outcome: 'applied' });
  expect(sent).toEqual(['prepare', 'accept', 'accept']);
});

it('a change is unavailable, and not unknown, once the other owners are known to be silent', async () => {
  await startWarm();
  for (const member of [second, third]) drop(member, () => true);
  expect(await put(newKey(), 'value', { timeoutMs: 100 })).toMatchObject({ outcome: 'unknown' });
  expect(await put(newKey(), 'value', { timeoutMs: 100 })).toMatchObject({ outcome: 'unavailable' });
});

it('a round prepares at a majority while an owner is dead', async () => {
  await startWarm();
  await cluster.kill(third);
  first.node?.linkLost(third.id);
  expect(await put(newKey(), 'value')).toMatchObject({ outcome: 'applied' });
  expect(sent).not.toContain('conditional');
});

it.each([
  ['prepares at a majority', 0, ['prepare', 'accept', 'accept']],
  ['does not prepare if the lag of the event loops explains that', 20, ['conditional', 'conditional']],
])('while one owner answers later than the others, a round %s', async (_, lagMs, expected) => {
  await startWarm();
  using _lag = vi.spyOn(Responsiveness.prototype, 'lagOf').mockReturnValue(lagMs);
  third.intercept = (frame, from) => void cluster.time.set(10, () => third.node?.receive(from, frame));
  for (let count = 0; count < 20; count += 1) await put(newKey(), 'value');
  await pass(20);
  sent.length = 0;
  await put(newKey(), 'value');
  expect(sent).toEqual(expected);
});

it('a round prepares at a majority if one owner is in a distant data centre', async () => {
  await startWarm({}, { dataCentres: ['near', 'near', 'far'] });
  const [near, , far] = cluster.members as [TestMember, TestMember, TestMember];
  for (const member of cluster.members) {
    member.intercept = (frame, from) =>
      member === far || from === far.id
        ? void cluster.time.set(30, () => member.node?.receive(from, frame))
        : member.node?.receive(from, frame);
  }
  hooks.hopMs = 5;
  await pass(8000);
  const here = { condition: { type: 'test', holds: () => true } } as const;
  for (let count = 0; count < 20; count += 1) await put(newKey(), 'value', here, near);
  await pass(100);
  sent.length = 0;
  await put(newKey(), 'value', here, near);
  expect(sent).toEqual(['prepare', 'accept', 'accept']);
});

it('a round prepares at a majority while an owner is starved of CPU time', async () => {
  await startWarm();
  using _ = vi.spyOn(Responsiveness.prototype, 'isStarved').mockImplementation((member) => member === third.id);
  expect(await put(newKey(), 'value')).toMatchObject({ outcome: 'applied' });
  expect(sent).toEqual(['prepare', 'accept', 'accept']);
});

it('only one change waits for a hung disk of its proposer', async () => {
  await startWarm();
  const timeOfPut = async (): Promise<number> => {
    const startedAt = cluster.time.monotonicMs();
    expect(await put(newKey(), 'value')).toMatchObject({ outcome: 'applied' });
    return cluster.time.monotonicMs() - startedAt;
  };
  first.stalls.hang('sync');
  const times: number[] = [];
  for (let count = 0; count < 10; count += 1) times.push(await timeOfPut());
  expect(Math.max(...times)).toBeLessThan(40);
  expect(times.filter((ms) => ms >= 20)).toHaveLength(1);
  first.stalls.resume();
});

it.each([
  ['all owners', () => [first, second, third]],
  ['the other owners', () => [second, third]],
])('a put of a new key is rejected, and never applied, if the disks of %s are full', async (_, owners) => {
  await startWarm();
  const key = newKey();
  for (const owner of owners()) full.add(owner);
  await pass(150);
  const { outcome, receipt } = await put(key, 'value');
  expect([outcome, failedForDiskSpace(receipt)]).toEqual(['unavailable', true]);
  full.clear();
  await cluster.elapse(1000);
  for (const member of cluster.members) expect(await get(member, key)).toBe('absent');
});

it.each([0, 5000])(
  'an atomic change of new keys waits for at most one sync more than with prepares, after %i ms without requests',
  { tags: 'thorough' },
  async (idleMs) => {
    const syncMs = 20;
    await startWarm();
    for (const member of cluster.members) member.stalls.delayMs.sync = syncMs;
    const timeOfInserts = async (): Promise<number> => {
      const times: number[] = [];
      for (let count = 0; count < 9; count += 1) {
        await pass(5 * syncMs);
        await cluster.elapse(idleMs);
        const startedAt = cluster.time.monotonicMs();
        await change(first, [set(newKey(), 'value'), set(newKey(), 'value')]);
        times.push(cluster.time.monotonicMs() - startedAt);
      }
      return times.toSorted((a, b) => a - b)[4] as number;
    };
    const conditionalMs = await timeOfInserts();
    expect(sent).toContain('conditional');
    using _ = vi.spyOn(Handshake.prototype, 'knowsRelease').mockImplementation((_member, release) => release <= 12);
    expect(conditionalMs).toBeLessThanOrEqual((await timeOfInserts()) + syncMs);
  },
);
