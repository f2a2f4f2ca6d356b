import { setImmediate } from 'node:timers/promises';
import type { Version } from '@kv/quorum';
import { decodeFrame, features, type Message } from '@kv/wire';
import { lockContentType, maxOrderedChanges, type OrderedChange } from '@kv/wire/internal';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { askAsClient } from '../../testing/test-client.ts';
import { TestCluster } from '../../testing/test-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';

const key = new TextEncoder().encode('key');

let cluster: TestCluster;
let first: TestMember;
let second: TestMember;
let sent: Message[];
let stamps: number;

beforeEach(async () => {
  cluster = await TestCluster.start({ turn: setImmediate, members: 3, defaultKeyspace: { mode: 'strong' } });
  [first, second] = cluster.placesOf('key').owners as [TestMember, TestMember];
  await cluster.elapse(100);
  [sent, stamps] = [[], 0];
  cluster.tap((message) => sent.push(message));
});
afterEach(() => cluster.close());

const stamp = (client = 'a'): Version => ({ ms: cluster.time.wallMs(), counter: ++stamps, actor: client.repeat(32) });
const change = (to: OrderedChange['to'], client?: string): OrderedChange => ({
  operation: stamp(client),
  condition: { type: 'none' },
  to,
});
const add = (by: number, client?: string) => change({ type: 'add', by, max: 1000 }, client);
const adds = (client?: string) => Array.from({ length: maxOrderedChanges }, () => add(1, client));
function put(text: string, contentType = 'application/json'): OrderedChange {
  const value = new TextEncoder().encode(text);
  return change({ type: 'put', contentType, codec: 0, rawLength: value.length, value });
}

/** Returns each sum or outcome, and then the reason or code of a failure. */
async function ask(at: TestMember, changes: readonly OrderedChange[]): Promise<unknown[]> {
  const { message } = await askAsClient(cluster, at, { type: 'ordered-changes', key, changes });
  if (message.type !== 'ordered-changes-reply') return [message.type === 'error' ? message.code : message.type];
  const decided = message.decisions.map((each) => (each && 'count' in each ? each.count : each?.outcome));
  return message.outcome === 'decided' ? decided : [...decided, message.reason];
}

async function stored(): Promise<string> {
  const got = await cluster.get(first, 'key');
  return got.outcome === 'found' ? new TextDecoder().decode(got.value) : got.outcome;
}

const count = (type: Message['type']) => sent.filter((message) => message.type === type).length;

it('the first owner makes ordered changes in one round, each with its own outcome', async () => {
  const absent = { ...put('0'), condition: { type: 'absent' } } as const;
  const changes = [put('5'), add(2), add(2000), { ...absent, operation: stamp() }, change({ type: 'delete' }), add(3)];
  expect(await ask(second, changes)).toEqual(['applied', 7, 'conflict', 'conflict', 'applied', 3]);
  expect([count('ordered-changes'), count('accept'), await stored()]).toEqual([1, 2, '3']);
  expect(first.node!.counters).toMatchObject({ changesApplied: 4, changesConflicting: 2 });
});

it('a retry of ordered changes gets the same outcomes and changes nothing, also change by change', async () => {
  const changes = adds();
  const sums = await ask(first, changes);
  await ask(first, [add(100, 'b')]);
  expect(await ask(second, changes)).toEqual(sums);
  const { message } = await askAsClient(cluster, second, { type: 'change', key, wantCurrent: false, ...changes[3]! });
  expect([message, await stored()]).toMatchObject([{ count: 4 }, '115']);
});

it('a retry gets no outcome for the changes that the key has forgotten, and repeats none', async () => {
  const changes = adds();
  await ask(first, changes);
  for (const client of 'bcde') await ask(first, adds(client));
  expect(await ask(second, changes)).toEqual([...Array<undefined>(12).fill(undefined), 13, 14, 15, 'forgotten']);
  expect(await stored()).toBe('75');
});

it('no change passes one whose stamp is too old for the key', async () => {
  const old = add(1);
  for (const client of 'bcdef') await ask(first, adds(client));
  expect(await ask(first, [old, add(2)])).toEqual([undefined, undefined, 'forgotten']);
  expect(await stored()).toBe('75');
});

it('a round holds no more changes than its key can remember twice', async () => {
  await Promise.all([...'abcde'].map((client) => ask(first, adds(client))));
  expect([count('accept') / 2, await stored()]).toEqual([3, '75']);
});

it('a member takes ordered changes over from a silent owner, and makes them once', async () => {
  second.intercept = (frame, from) => {
    if (decodeFrame(frame).message.type !== 'ordered-changes-reply') second.node?.receive(from, frame);
  };
  expect(await ask(second, [add(1), add(2)])).toEqual([1, 3]);
  expect(await stored()).toBe('3');
});

it('an owner of release 0.6.0 gets no ordered changes', async () => {
  const hello = first.node!.hello('node');
  second.node!.checkHello({ ...hello, features: hello.features & ~features.release7 });
  expect([await ask(second, [add(1), add(2)]), count('ordered-changes')]).toEqual([[1, 3], 0]);
});

it.each<[string, () => OrderedChange[]]>([
  ['VALUE_TOO_LARGE', () => [add(1), put('1'.repeat(2 ** 20 + 1))]],
  ['NOT_SUPPORTED', () => [add(1), { ...put('1', lockContentType), condition: { type: 'absent' } }]],
  ['NOT_SUPPORTED', () => []],
])('a member refuses ordered changes whole, as %s', async (code, changes) => {
  expect([await ask(first, changes()), await stored()]).toEqual([[code], 'absent']);
});
