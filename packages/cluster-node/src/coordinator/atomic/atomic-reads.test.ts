/** Atomic requests that only read, on real members in virtual time. */
import { setImmediate } from 'node:timers/promises';
import type { Version } from '@kv/quorum';
import { type AtomicPart, decodeFrame } from '@kv/wire';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { valuesIn } from '../../testing/atomic-cluster.ts';
import { TestCluster } from '../../testing/test-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';
import type { AtomicReadRequest, AtomicReadResult, GetBatchResult } from './atomic-request.ts';
import { withholdHello } from '../../testing/withhold-hello.ts';

const keyspace = 'strong';
let cluster: TestCluster;
let member: TestMember;

beforeEach(async () => {
  const keyspaces = [{ name: keyspace, replicas: 3, mode: 'strong' } as const];
  // A late hedge keeps a pass waiting for its batch while the test writes.
  const options = { hedgeAfterMs: 1000 };
  cluster = await TestCluster.start({ turn: () => setImmediate(), partitions: 8, keyspaces, options });
  member = cluster.members[0]!;
  await cluster.elapse(1000);
});
afterEach(() => cluster.close());

async function ended(ask: (end: (result: object) => void) => void) {
  let result: object | undefined;
  ask((given) => (result = given));
  await cluster.elapseUntil(() => result !== undefined);
  return result;
}

const change = (parts: AtomicPart[]) => ended((end) => member.node!.atomicChange({ keyspace, parts }, end, end));
const check = (key: string, version?: Version): AtomicPart => ({
  key: Buffer.from(key),
  condition: version === undefined ? { type: 'absent' } : { type: 'version', version },
});

it('a change with only checks stores nothing', async () => {
  const { version } = (await cluster.change(member, 'a', '1')) as { version: Version };
  await cluster.change(member, 'gone', undefined);
  await cluster.elapse(100);
  const sent = new Set<string>();
  cluster.tap(({ type }) => void sent.add(type));
  expect(await change([check('a', version), check('gone'), check('never')])).toMatchObject({ outcome: 'applied' });
  expect(await change([check('a'), check('gone'), check('never', version)])).toMatchObject({ failed: [0, 2] });
  expect(sent).not.toContain('accept');
});

it.each([
  ['only existing keys', 1, ['cold', 'hot']],
  ['only the changed keys if it reads many keys', 127, ['hot']],
])('an atomic read that concurrent writers disturb locks %s', async (_, absent, expected) => {
  const [writer, reader] = cluster.placesOf('hot').owners as [TestMember, TestMember];
  for (const key of ['hot', 'cold']) await cluster.change(writer, key, 'old');
  const replies: (() => void)[] = [];
  reader.intercept = (frame, from) => {
    const receive = () => reader.node!.receive(from, frame);
    if (decodeFrame(frame).message.type === 'register-query-many-reply') replies.push(receive);
    else receive();
  };
  let result: object | undefined;
  const end = (given: object) => void (result = given);
  const names = ['hot', 'cold', ...Array.from({ length: absent }, (_, index) => `never${index}`)];
  reader.node!.atomicRead(
    { keyspace, keys: names.map((name) => Buffer.from(name)), bulk: true, timeoutMs: 60_000 },
    end,
    end,
  );
  const written = new Set<string>();
  for (let pass = 0; pass < 3; pass += 1) {
    await cluster.elapseUntil(() => replies.length > 0);
    await cluster.change(writer, 'hot', String(pass));
    if (pass === 2) {
      reader.intercept = undefined;
      cluster.tap((message) => void (message.type === 'accept' && written.add(Buffer.from(message.key).toString())));
    }
    for (const receive of replies.splice(0)) receive();
  }
  await cluster.elapseUntil(() => result !== undefined);
  expect([result, [...written].sort()]).toMatchObject([{ outcome: 'read' }, expected]);
});

it('an atomic read stops fetching values above its size limit, which does not apply to checks', {
  tags: 'thorough',
}, async () => {
  const keys = Array.from({ length: 20 }, (_, index) => `k${index}`);
  const checks: AtomicPart[] = [];
  for (const key of keys) {
    checks.push(check(key, ((await cluster.change(member, key, 'x'.repeat(200_000))) as { version: Version }).version));
  }
  const queries = () => cluster.members.reduce((sum, { node }) => sum + node!.counters.acceptorQueries, 0);
  const before = queries();
  const request = { keyspace, keys: keys.map((key) => Buffer.from(key)) };
  expect(await ended((end) => member.node!.atomicRead(request, end, end))).toMatchObject({ code: 'ANSWER_TOO_LARGE' });
  expect(queries() - before).toBeLessThan(3 * keys.length);
  expect(await change(checks)).toMatchObject({ outcome: 'applied' });
});

describe('a read of 100 keys', () => {
  const keys = Array.from({ length: 100 }, (_, index) => `k${index}`);
  const put = (key: string): AtomicPart => ({
    ...check(key),
    to: { type: 'put', value: Buffer.from(key), contentType: 'text/plain' },
  });
  const stored = keys.map((key, index) => (index < 5 ? key : undefined));
  let sent: string[];

  beforeEach(async () => {
    await change(keys.slice(0, 5).map(put));
    await cluster.elapse(200);
    sent = [];
    cluster.tap(({ type }) => void (type.startsWith('register-') && sent.push(type)));
  });

  async function readAll() {
    const request = { keyspace, keys: keys.map((key) => Buffer.from(key)) };
    return valuesIn((await ended((end) => member.node!.atomicRead(request, end, end))) as AtomicReadResult);
  }

  /** Advances time in steps of 1 ms, because a step of the usual size would make every owner seem late. */
  async function resultWithin<Result>(
    ms: number,
    ask: (request: AtomicReadRequest, done: (result: Result) => void, refused: () => void) => void,
  ) {
    let result: Result | undefined;
    const request = { keyspace, keys: keys.map((key) => Buffer.from(key)) };
    ask(
      request,
      (read) => (result = read),
      () => expect.unreachable(),
    );
    for (let passed = 0; passed < ms; passed += 1) {
      cluster.time.advance(1);
      await cluster.settle();
    }
    return result;
  }

  async function readWithin(ms: number) {
    const result = await resultWithin<AtomicReadResult>(ms, (...call) => member.node!.atomicRead(...call));
    return result && valuesIn(result);
  }

  it('sends each owner at most one message in each of its two passes', async () => {
    expect(await readWithin(50)).toEqual(stored);
    expect(sent.length).toBeLessThanOrEqual(8);
  });

  it('finds the values that its coordinator has missed', async () => {
    const [, writer, other] = cluster.members as [TestMember, TestMember, TestMember];
    for (const each of [writer, other]) cluster.cut(member, each);
    await cluster.change(writer, 'k0', undefined);
    await cluster.change(writer, 'k5', 'new');
    cluster.heal();
    expect(await readAll()).toEqual(stored.with(0, undefined).with(5, 'new'));
  });

  it('skips owners that do not answer a batch, and sends no batch in the second pass', async () => {
    for (const each of cluster.members.slice(1)) {
      each.intercept = (frame, from) => {
        if (decodeFrame(frame).message.type !== 'register-query-many') each.node!.receive(from, frame);
      };
    }
    expect(await readAll()).toEqual(stored);
    expect(sent.filter((type) => type === 'register-query-many').length).toBeLessThanOrEqual(4);
  });

  it.each([1, 2])('asks a spare owner in a batch if member %i is frozen', async (index) => {
    cluster.members[index]!.intercept = () => undefined;
    expect(await readWithin(50)).toEqual(stored);
    expect(sent).not.toContain('register-query');
  });

  async function getBatch() {
    const results = await resultWithin<GetBatchResult>(50, (...call) => member.node!.getBatch(...call));
    return results!.map((result) =>
      result?.outcome === 'found' ? Buffer.from(result.value).toString() : result?.outcome,
    );
  }

  it('through getBatch takes one pass, and counts each key as a get', async () => {
    const { counters } = member.node!;
    const before = { ...counters };
    expect(await getBatch()).toEqual(stored.map((value) => value ?? 'absent'));
    expect(sent.length).toBeLessThanOrEqual(4);
    expect([counters.readsFound - before.readsFound, counters.readsAbsent - before.readsAbsent]).toEqual([5, 95]);
  });

  it('through getBatch returns no stale value, even if its coordinator missed the last write', async () => {
    const [, writer, other] = cluster.members as [TestMember, TestMember, TestMember];
    for (const each of [writer, other]) cluster.cut(member, each);
    await cluster.change(writer, 'k0', 'new');
    cluster.heal();
    expect([undefined, 'new']).toContain((await getBatch())[0]);
  });

  it('sends no batch to a member that has not said hello', async () => {
    withholdHello(...cluster.members.slice(1));
    expect(await readAll()).toEqual(stored);
    expect(sent).not.toContain('register-query-many');
  });
});
