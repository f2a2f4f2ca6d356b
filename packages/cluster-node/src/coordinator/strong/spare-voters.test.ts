/** Prepares and holds go to a majority, and to the third owner only if that majority does not answer. */
import { decodeFrame, type Message } from '@kv/wire';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ChangeResult } from '../../base/requests.ts';
import { Responsiveness } from '../../cluster/calls/responsiveness.ts';
import {
  begin,
  bytes,
  change,
  cluster,
  hooks,
  keyspace,
  read,
  resultOf,
  set,
  start,
  until,
} from '../../testing/atomic-cluster.ts';
import { OwnPromises } from './own-promises.ts';
import type { TestMember } from '../../testing/test-member.ts';

let owners: [TestMember, TestMember, TestMember];
/** Keys that have no register yet, and the same first owner. */
let keys: string[];

beforeEach(async () => {
  await start();
  hooks.hopMs = 1;
  owners = cluster.placesOf('a').owners as typeof owners;
  const all = Array.from({ length: 600 }, (_, index) => `key ${index}`);
  keys = all.filter((key) => cluster.placesOf(key).owners[0] === owners[0]);
  await insert();
  await pass(30);
});
afterEach(() => cluster.close());

/** Advances time in steps of one hop, because a longer step would make every voter seem late. */
function pass(ms: number): Promise<void> {
  const end = cluster.time.monotonicMs() + ms;
  return until(() => cluster.time.monotonicMs() >= end);
}

/** Returns how long an atomic change of two new keys took. */
async function insert(): Promise<number> {
  const startedAt = cluster.time.monotonicMs();
  const parts = keys.splice(0, 2).map((key) => set(key, 'value'));
  expect(await change(owners[0], parts)).toMatchObject({ outcome: 'applied' });
  return cluster.time.monotonicMs() - startedAt;
}

/** Makes all rounds begin with a prepare at a majority. */
const withPrepares = () => vi.spyOn(OwnPromises.prototype, 'suffice').mockReturnValue(false);

/** Lists the prepares and accepts that the member receives from now on. */
function requestsAt(member: TestMember): Message['type'][] {
  const types: Message['type'][] = [];
  member.intercept = (frame, from) => {
    const { type } = decodeFrame(frame).message;
    if (type === 'prepare' || type === 'accept') types.push(type);
    member.node?.receive(from, frame);
  };
  return types;
}

it('the third owner stores the values of an atomic change, although it gets only the commit and the releases', async () => {
  const written = keys.slice(0, 2);
  const [near, far] = [requestsAt(owners[1]), requestsAt(owners[2])];
  await insert();
  await pass(30);
  expect([...near, ...far]).toEqual(Array(7).fill('accept'));
  await cluster.kill(owners[0]);
  expect(await read(owners[2], ...written)).toEqual(['value', 'value']);
  expect(owners[2].node?.counters.readsConfirmed).toBe(0);
});

it('a change of one key is accepted by all owners', async () => {
  using _ = withPrepares();
  const [near, far] = [requestsAt(owners[1]), requestsAt(owners[2])];
  const request = { keyspace, key: bytes(keys[0] as string), to: { type: 'delete' } } as const;
  await resultOf(begin<ChangeResult>((...ends) => owners[0].node?.change(request, ...ends)));
  await pass(30);
  expect([...near, ...far].sort()).toEqual(['accept', 'accept', 'prepare']);
});

it.each([1, 2] as const)('owner %i gets no prepares if it is far away', async (index) => {
  using _ = withPrepares();
  const far = owners[index];
  const types: Message['type'][] = [];
  far.intercept = (frame, from) => {
    types.push(decodeFrame(frame).message.type);
    cluster.time.set(8, () => far.node?.receive(from, frame));
  };
  for (let count = 0; count < 15; count += 1) await insert();
  types.length = 0;
  await insert();
  expect(types).toContain('accept');
  expect(types).not.toContain('prepare');
});

it.each([4, 8])('if the disk of the proposer takes %i ms, the other owners accept its intents', async (syncMs) => {
  const usualMs = await insert();
  owners[0].stalls.delayMs.sync = syncMs;
  for (let count = 0; count < 15; count += 1) await insert();
  expect(await insert()).toBeLessThan(usualMs + 4);
});

it.each([
  ['calm', 2],
  ['busy', 1],
] as const)('after a late answer, a %s proposer sends a prepare to %i other owners', async (load, expected) => {
  using _ = vi.spyOn(Responsiveness.prototype, 'loadWith').mockReturnValue(load);
  using _prepares = withPrepares();
  const others = owners.slice(1);
  for (const other of others) {
    other.intercept = (frame, from) => void cluster.time.set(30, () => other.node?.receive(from, frame));
  }
  await insert();
  await pass(200);
  const requests = others.map(requestsAt);
  const request = { keyspace, key: bytes(keys[0] as string), to: { type: 'delete' } } as const;
  await resultOf(begin<ChangeResult>((...ends) => owners[0].node?.change(request, ...ends)));
  expect(requests.flat().filter((type) => type === 'prepare')).toHaveLength(expected);
});

it('only one change waits for a frozen owner, although the other one is far away', async () => {
  const [, frozen, far] = owners;
  far.intercept = (frame, from) => void cluster.time.set(20, () => far.node?.receive(from, frame));
  for (let count = 0; count < 6; count += 1) await insert();
  frozen.intercept = () => undefined;
  await insert();
  const times: number[] = [];
  for (let count = 0; count < 8; count += 1) times.push(await insert());
  expect(Math.max(...times)).toBeLessThan(Math.min(...times) + 10);
});

it.each([1, 2] as const)(
  'a change with time for only its two rounds succeeds although owner %i is frozen',
  async (index) => {
    for (const far of owners.slice(1)) {
      far.intercept = (frame, from) => void cluster.time.set(20, () => far.node?.receive(from, frame));
    }
    for (let count = 0; count < 12; count += 1) await insert();
    owners[index].intercept = () => undefined;
    const request = { keyspace, key: bytes(keys[0] as string), to: { type: 'delete' }, timeoutMs: 50 } as const;
    const result = await resultOf(begin<ChangeResult>((...ends) => owners[0].node?.change(request, ...ends)));
    expect(result.outcome).toBe('applied');
  },
);

const faults = {
  'is frozen': (member: TestMember) => void (member.intercept = () => undefined),
  'has a disk that hangs': (member: TestMember) => member.stalls.hang('sync'),
};

it.each(Object.keys(faults).flatMap((fault) => [1, 2].map((index) => [index, fault as keyof typeof faults] as const)))(
  'few changes are delayed if owner %i %s',
  { tags: 'thorough' },
  async (index, fault) => {
    const usualMs = await insert();
    const sick = owners[index] as TestMember;
    faults[fault](sick);
    const times: number[] = [];
    for (let count = 0; count < 20; count += 1) times.push(await insert());
    sick.stalls.resume();
    expect(Math.max(...times)).toBeLessThan(usualMs + 25);
    expect(times.filter((ms) => ms >= usualMs + 10).length).toBeLessThanOrEqual(2);
  },
);
