import { setImmediate } from 'node:timers/promises';
import { decodeFrame, encodeFrame, type Message } from '@kv/wire';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { TestCluster } from '../../testing/test-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';
import { Coordinator } from '../coordinator.ts';
import type { ScanEntry, ScanRequest } from './scan-request.ts';

const turn = () => setImmediate();
const textOf = (bytes: Uint8Array | undefined) => new TextDecoder().decode(bytes);
const hour = 3_600_000;

let cluster: TestCluster;
let a: TestMember;
let b: TestMember;
let c: TestMember;

async function start(): Promise<void> {
  cluster = await TestCluster.start({
    turn,
    keyspaces: [
      { name: 'strong', replicas: 3, mode: 'strong' },
      { name: 'carts', replicas: 3, conflict: 'siblings' },
    ],
    options: { repairIntervalMs: 24 * hour },
  });
  [a, b, c] = cluster.members as [TestMember, TestMember, TestMember];
  await cluster.elapse(4000);
}
afterEach(() => cluster.close());

/** Reads all pages, each through the next member. */
async function scanAll(request: Partial<ScanRequest>, members: readonly TestMember[] = cluster.members) {
  const entries: ScanEntry[] = [];
  let cursor: Uint8Array | undefined;
  for (let pages = 0; pages === 0 || cursor !== undefined; pages += 1) {
    const result = await cluster.scan(members[pages % members.length]!, { ...request, cursor });
    if (result.outcome !== 'page') throw new Error(`the page is ${result.outcome}`);
    entries.push(...result.entries);
    cursor = result.cursor;
  }
  return entries.sort((x, y) => (textOf(x.key) < textOf(y.key) ? -1 : 1));
}

const keys = Array.from({ length: 12 }, (_, index) => `key ${String.fromCharCode(97 + index)}`);

describe('a scan of a strong keyspace', () => {
  const keyspace = 'strong';

  async function valueAt(member: TestMember, key: string): Promise<string> {
    const got = await cluster.get(member, key, { keyspace });
    return got.outcome === 'found' ? textOf(got.value) : got.outcome;
  }

  it('returns each live key once with its version, with or without values', async () => {
    await start();
    for (const key of keys) await cluster.change(a, key, `value of ${key}`);
    const removed = keys.slice(0, 3);
    for (const key of removed) await cluster.change(b, key, undefined);
    const kept = keys.slice(3);
    const entries = await scanAll({ keyspace, limit: 4 });
    expect(entries.map(({ key, value }) => [textOf(key), textOf(value)])).toEqual(
      kept.map((key) => [key, `value of ${key}`]),
    );
    const got = await cluster.get(c, kept[0]!, { keyspace });
    expect(entries[0]).toMatchObject({ version: 'version' in got && got.version, contentType: 'text/plain' });
    const bare = await scanAll({ keyspace, values: false, prefix: new TextEncoder().encode('key d') });
    expect(bare).toEqual([{ ...entries[0], value: undefined }]);
    expect(bare[0]).not.toHaveProperty('value');
  });

  it('returns no value that is not agreed on, and never retracts a returned value', async () => {
    await start();
    await cluster.change(a, 'key', 'old');
    // The new value is accepted by one owner alone.
    for (const member of [b, c]) {
      member.intercept = (frame) => {
        if (decodeFrame(frame).message.type !== 'accept') member.node?.receive(a.id, frame);
      };
    }
    expect(await cluster.change(a, 'key', 'new', { timeoutMs: 300 })).toMatchObject({ outcome: 'unknown' });
    for (const member of [b, c]) member.intercept = undefined;
    const [entry] = await scanAll({ keyspace }, [a]);
    cluster.cut(a, b);
    cluster.cut(a, c);
    expect(await valueAt(b, 'key')).toBe(textOf(entry?.value));
  });

  it('deletes expired values by agreement, so that they are gone for all readers', async () => {
    await start();
    const to = {
      type: 'put',
      value: new TextEncoder().encode('value'),
      contentType: 'text/plain',
      ttlMs: 5000,
    } as const;
    await cluster.change(a, 'key', 'value', { to });
    await cluster.elapse(6000);
    const deletions = () => cluster.members.map(({ node }) => node!.counters.acceptorAccepts);
    const before = deletions();
    expect(await scanAll({ keyspace }, [a])).toEqual([]);
    expect(deletions()).not.toEqual(before);
  });

  it.each([undefined, 'ascending'] as const)('deletes expired values side by side (order: %s)', async (order) => {
    await start();
    const to = { type: 'put', value: new Uint8Array(1), contentType: 'text/plain', ttlMs: 5000 } as const;
    const expired = keys.flatMap((key) => [`${key} 1`, `${key} 2`]);
    await Promise.all(expired.map((key) => cluster.change(a, key, 'value', { to })));
    for (const key of keys) await cluster.change(a, key, 'value');
    await cluster.elapse(6000);
    const get = Reflect.get(Coordinator.prototype, 'getExpired');
    let [running, most, gets] = [0, 0, 0];
    vi.spyOn(Coordinator.prototype, 'getExpired').mockImplementation(function (
      this: Coordinator,
      request,
      done,
      refused,
    ) {
      [most, gets] = [Math.max(most, (running += 1)), gets + 1];
      get.call(this, request, (result) => ((running -= 1), done(result)), refused);
    });
    for (const member of [a, b]) {
      expect((await scanAll({ keyspace, order }, [member])).map(({ key }) => textOf(key))).toEqual(keys);
      expect(gets).toBe(expired.length);
    }
    expect(most).toBeGreaterThan(4);
  });

  it('ignores an answer that is not marked as containing registers', async () => {
    await start();
    for (const key of keys) await cluster.change(a, key, 'value');
    const nothing: Message = { type: 'replica-scan-reply', entries: [], truncated: false };
    for (const member of [b, c]) {
      member.intercept = (frame, from) => {
        const { header, message } = decodeFrame(frame);
        if (message.type !== 'replica-scan') member.node?.receive(from, frame);
        else a.node?.receive(member.id, encodeFrame(header, nothing));
      };
    }
    expect(await cluster.scan(a, { keyspace })).toMatchObject({ outcome: 'unavailable' });
    b.intercept = undefined;
    expect(await scanAll({ keyspace }, [a])).toHaveLength(keys.length);
  });

  it('refuses the same options as a read of one key', async () => {
    await start();
    await expect(cluster.scan(a, { keyspace, r: 1 })).rejects.toMatchObject({ code: 'NOT_SUPPORTED' });
    await expect(cluster.scan(a, { keyspace, level: 'one' })).rejects.toMatchObject({ code: 'NOT_SUPPORTED' });
  });
});

describe('a scan of a keyspace with siblings', () => {
  const keyspace = 'carts';
  const valuesOf = ({ siblings = [] }: ScanEntry) => siblings.map(({ value }) => textOf(value));

  it('returns the same as gets would: the values of all owners, and a context', async () => {
    await start();
    for (const key of keys) await cluster.put(a, key, 'one', { keyspace, w: 3 });
    cluster.cut(a, c);
    cluster.cut(b, c);
    await cluster.put(a, keys[0]!, 'two', { keyspace });
    await cluster.put(c, keys[0]!, 'three', { keyspace, w: 1 });
    const got = await cluster.get(a, keys[1]!, { keyspace });
    const context = 'context' in got ? got.context : undefined;
    await cluster.delete(a, keys[1]!, { keyspace, context });
    cluster.heal();
    cluster.cut(a, b);
    await cluster.elapse(4000);
    const entries = await scanAll({ keyspace, limit: 5 }, [c]);
    expect(entries.map(({ key }) => textOf(key))).toEqual([keys[0], ...keys.slice(2)]);
    expect(entries.map(valuesOf)).toEqual([['one', 'two', 'three'], ...keys.slice(2).map(() => ['one'])]);
    for (const { key, context: told } of entries) {
      const read = await cluster.get(a, textOf(key), { keyspace });
      expect('context' in read && read.context).toEqual(told);
    }
    const merged = await cluster.put(c, keys[0]!, 'merged', { keyspace, context: entries[0]!.context });
    expect(merged).toMatchObject({ outcome: 'applied', siblings: 1 });
  });

  it('omits expired siblings, and omits the values if the request sets `values` to false', {
    tags: 'thorough',
  }, async () => {
    await start();
    await cluster.put(a, 'key', 'short', { keyspace, ttlMs: 60_000 });
    await cluster.put(b, 'key', 'longer', { keyspace, ttlMs: 120_000 });
    const described = { contentType: 'text/plain', deadline: expect.any(Number) as number };
    const [entry] = await scanAll({ keyspace, values: false });
    expect(entry).toMatchObject({
      length: 6,
      siblings: [
        { ...described, length: 5 },
        { ...described, length: 6 },
      ],
    });
    expect(entry!.siblings![0]).not.toHaveProperty('value');
    await cluster.elapse(61_000);
    expect((await scanAll({ keyspace })).map(valuesOf)).toEqual([['longer']]);
    await cluster.elapse(61_000);
    expect(await scanAll({ keyspace })).toEqual([]);
  });

  it('returns a key on its own page if its values fill a frame', { tags: 'thorough' }, async () => {
    await start();
    for (const key of ['{t}a', '{t}c', '{t}d']) await cluster.put(a, key, 'x'.repeat(600_000), { keyspace, w: 3 });
    for (const member of cluster.members) for (const other of cluster.members) cluster.cut(member, other);
    for (const member of cluster.members) {
      for (const length of [1_000_000, 300_000])
        await cluster.put(member, '{t}b', 'x'.repeat(length), { keyspace, w: 1 });
    }
    cluster.heal();
    await cluster.elapse(4000);
    const { id: keyspaceId } = a.node!.topology.keyspace(keyspace)!;
    const header = { operationId: 1, epoch: 1, keyspaceId, deadlineMs: 60_000, stamp: { ms: 0, counter: 0 } };
    const prefix = new TextEncoder().encode('{t}');
    const pages: number[] = [];
    for (let cursor: Uint8Array | undefined; pages.length === 0 || cursor !== undefined;) {
      const message: Message = {
        type: 'scan',
        prefix,
        r: 3,
        limit: 100,
        values: true,
        siblings: true,
        ...(cursor && { cursor }),
      };
      let answer: Message | undefined;
      a.node!.serve(encodeFrame(header, message), (frame) => (answer = decodeFrame(frame).message));
      for (let steps = 0; answer === undefined && steps < 100; steps += 1) await cluster.elapse(50);
      if (answer?.type !== 'scan-reply') throw new Error(`got ${answer?.type}`);
      pages.push(answer.entries.length);
      cursor = answer.cursor;
    }
    expect(pages.filter((entries) => entries > 0)).toEqual([1, 1, 2]);
  });
});
