import { compareVersions, formatVersion, parseVersion, type Version } from '@kv/quorum';
import { beforeEach, describe, expect, it } from 'vitest';
import { aVersion, found, putVersions, refuse, writeReply } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import type { Keyspace } from './keyspace.ts';

let cluster: FakeCluster;
let values: Keyspace;

beforeEach(async () => {
  cluster = new FakeCluster();
  const kv = await cluster.connect();
  values = kv.keyspace();
});

describe('a write', () => {
  it('sends its own time to live, or else the keyspace’s default', async () => {
    await cluster.settle(values.set('a', 'x'));
    await cluster.settle(values.set('a', 'x', { ttlMs: 5000 }));
    cluster.keyspace = { ttlMs: 9000 };
    const other = await cluster.connect();
    await cluster.settle(other.keyspace().set('a', 'x'));
    await cluster.settle(other.keyspace().set('a', 'x', { ttlMs: 0 }));
    const said = cluster.nodes.flatMap((node) => node.got('put').map(({ ttlMs }) => ttlMs));
    expect(said).toEqual([0, 5000, 9000, 0]);
    for (const ttlMs of [-1, -0.5, 2 ** 48, Number.NaN]) {
      expect(await cluster.failure(values.set('a', 'x', { ttlMs }))).toMatchObject({
        code: 'INVALID_TTL',
        retryable: false,
      });
    }
  });

  it('keeps the deadline of its first attempt in every retry, even if the clocks of the nodes are a day ahead', async () => {
    const dayAhead = 86_400_000;
    cluster.stampOf = () => ({ ms: Math.trunc(cluster.time.clock.wallMs()) + dayAhead, counter: 0 });
    cluster.aheadMs = dayAhead;
    const kv = await cluster.connect();
    let tries = 0;
    cluster.everywhere((message, node) => {
      tries += 1;
      return tries < 3
        ? refuse(tries === 1 ? 'NOT_READY' : 'STAMP_TOO_FAR_AHEAD')(message, node)
        : writeReply(cluster, 'applied')(message, node);
    });
    const begunAt = cluster.time.clock.wallMs();
    await cluster.settle(kv.keyspace().set('a', 'x', { ttlMs: 5000 }));
    const said = cluster.nodes.flatMap((node) => node.got('put').map(({ deadline }) => deadline!));
    expect(said).toHaveLength(3);
    expect(new Set(said).size).toBe(1);
    expect(Math.abs(said[0]! - begunAt - 5000)).toBeLessThan(10);
  });

  it('has the outcome rejected if the client refuses it before sending', async () => {
    const refused = [
      [() => values.set('a', 'x', { w: 4 }), 'INVALID_QUORUM'],
      [() => values.set('a', 'x', { level: 'foo' as 'one' }), 'INVALID_QUORUM'],
      [() => values.set('a', 'x', { context: 'AAAA' }), 'NOT_SUPPORTED'],
      [() => values.set('', 'x'), 'KEY_EMPTY'],
      [() => values.set('a', undefined), 'INVALID_VALUE'],
      [() => values.delete('a', { ifAbsent: true }), 'NOT_SUPPORTED'],
      [() => values.update('a', () => 'x'), 'NOT_SUPPORTED'],
    ] as const;
    for (const [call, code] of refused)
      expect(await cluster.failure(call())).toMatchObject({ code, outcome: 'rejected' });
    expect(cluster.nodes.flatMap((node) => node.got('put'))).toEqual([]);
    expect((await cluster.failure(values.get('a', { r: 4 }))).outcome).toBeUndefined();
  });

  it('carries a version that the client stamped, and returns it as text', async () => {
    const result = await cluster.settle(values.set('a', 'x'));
    const [version] = putVersions(cluster);
    expect(result.outcome).toBe('applied');
    expect(parseVersion(result.version)).toEqual(version);
    expect(version?.ms).toBeLessThanOrEqual(cluster.time.clock.wallMs());
  });

  it('gets a higher version than every earlier write of its client', async () => {
    const results = [];
    for (let number = 0; number < 20; number += 1) results.push(await cluster.settle(values.set('a', number)));
    const stamped = results.map(({ version }) => version);
    expect([...stamped].sort()).toEqual(stamped);
    expect(new Set(stamped).size).toBe(20);
  });

  it('goes to exactly one node, with the requested W or the default of its keyspace', async () => {
    await cluster.settle(values.set('a', 'x'));
    await cluster.settle(values.set('a', 'x', { w: 3 }));
    await cluster.settle(values.set('a', 'x', { level: 'one' }));
    expect(cluster.nodes.flatMap((node) => node.got('put').map(({ w }) => w)).sort()).toEqual([1, 2, 3]);
  });

  it('sends the option sloppy only if it is given, so that the default of the keyspace applies otherwise', async () => {
    await cluster.settle(values.set('a', 'x', { sloppy: false }));
    await cluster.settle(values.set('a', 'x'));
    await cluster.settle(values.delete('a', { sloppy: true }));
    await cluster.settle(values.get('a', { sloppy: true }));
    const asked = (type: 'put' | 'delete' | 'get') => cluster.nodes.flatMap((node) => node.got(type));
    expect(asked('put').map(({ sloppy }) => sloppy)).toHaveLength(2);
    expect(new Set(asked('put').map(({ sloppy }) => sloppy))).toEqual(new Set([false, undefined]));
    expect([...asked('delete'), ...asked('get')].map(({ sloppy }) => sloppy)).toEqual([true, true]);
  });

  it('is refused with INVALID_QUORUM if it has both a level and a number of replicas', async () => {
    expect((await cluster.failure(values.set('a', 1, { w: 2, level: 'quorum' }))).code).toBe('INVALID_QUORUM');
    expect((await cluster.failure(values.get('a', { r: 2, level: 'quorum' }))).code).toBe('INVALID_QUORUM');
    expect(putVersions(cluster)).toEqual([]);
  });

  it.each([0, 4, 1.5, Number.NaN])('with w = %s is refused before anything is sent', async (w) => {
    expect((await cluster.failure(values.set('a', 1, { w }))).code).toBe('INVALID_QUORUM');
    expect((await cluster.failure(values.get('a', { r: w }))).code).toBe('INVALID_QUORUM');
    expect(putVersions(cluster)).toEqual([]);
  });

  it.each([0, -1, Number.NaN, Infinity, 3e9])('refuses a timeout of %d, and sends nothing', async (timeoutMs) => {
    expect(await cluster.failure(values.set('a', 'x', { timeoutMs }))).toMatchObject({
      ...{ code: 'INVALID_TIMEOUT', outcome: 'rejected', retryable: false },
    });
    expect(await cluster.failure(values.get('a', { timeoutMs }))).toMatchObject({
      code: 'INVALID_TIMEOUT',
      outcome: undefined,
    });
    expect(putVersions(cluster)).toEqual([]);
  });

  it('that is superseded returns the winning version', async () => {
    cluster.everywhere(writeReply(cluster, 'superseded', { winner: aVersion, certain: false }));
    const result = await cluster.settle(values.set('a', 'x'));
    expect(result).toMatchObject({ outcome: 'superseded', certain: false });
    expect(result.winner).toBe(`0000000000010000-${'a'.repeat(32)}`);
  });

  it('fails with WRITE_UNKNOWN if no answer arrives in time', async () => {
    cluster.everywhere(() => 'silence');
    const startedAt = cluster.time.now;
    const error = await cluster.failure(values.set('a', 'x', { timeoutMs: 800 }));
    expect(cluster.time.now - startedAt).toBeCloseTo(800, -1);
    expect(error).toMatchObject({ code: 'WRITE_UNKNOWN', outcome: 'unknown', retryable: true });
    expect(error.message).toMatch(/^the write may have happened: no answer within 800 ms/);
  });

  it('is stamped with the time of the nodes after they refuse a stamp as too far ahead', async () => {
    const nodesMs = cluster.time.wallAheadMs - 60_000;
    cluster.stampOf = () => ({ ms: Math.trunc(nodesMs + cluster.time.now), counter: 0 });
    cluster.everywhere((message, node) => {
      const stamped = message.type === 'put' ? (message.version?.ms ?? 0) : 0;
      const answer =
        stamped > nodesMs + cluster.time.now + 500 ? refuse('STAMP_TOO_FAR_AHEAD') : writeReply(cluster, 'applied');
      return answer(message, node);
    });
    expect((await cluster.settle(values.set('a', 1))).outcome).toBe('applied');
    expect((await cluster.settle(values.set('a', 2))).outcome).toBe('applied');
    expect(putVersions(cluster)).toHaveLength(3);
  });

  it('gets a higher version than any that its client has seen, even if the clock of the node is behind that version', async () => {
    const future: Version = { ms: cluster.time.wallAheadMs + 3_600_000, counter: 7, actor: 'f'.repeat(32) };
    cluster.everywhere(found(cluster, 'text/plain', new Uint8Array(0), future));
    await cluster.settle(values.get('a'));
    cluster.everywhere(writeReply(cluster, 'applied'));
    await cluster.settle(values.set('a', 1));
    expect(compareVersions(putVersions(cluster)[0] ?? aVersion, future)).toBeGreaterThan(0);
    const winner = { ...future, ms: future.ms + 1000 };
    cluster.everywhere(writeReply(cluster, 'superseded', { winner }));
    await cluster.settle(values.set('b', 1));
    cluster.everywhere(writeReply(cluster, 'applied'));
    expect((await cluster.settle(values.set('b', 2))).version > formatVersion(winner)).toBe(true);
  });

  it('fails with REFUSED if a node sends an unknown error code', async () => {
    cluster.everywhere(refuse('SOMETHING_NEW'));
    expect(await cluster.failure(values.set('a', 'x'))).toMatchObject({ code: 'REFUSED', outcome: 'rejected' });
  });
});
