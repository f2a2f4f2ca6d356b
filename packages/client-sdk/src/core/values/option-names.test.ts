import { describe, expect, it } from 'vitest';
import kvDriver from '../../node/unstorage/index.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { connectWith, type KvClient } from '../api/client.ts';

const cluster = new FakeCluster();
const kv = await cluster.connect();
const values = kv.keyspace();

/** Bypasses the compiler, as a JavaScript program does. */
const any = (options: unknown): object => options as object;

describe('checkOptions', () => {
  it.each([
    ['ttl', 'ttlMs', () => values.set('a', 1, any({ ttl: 1000 }))],
    ['EX', 'ttlMs', () => values.set('a', 1, any({ EX: 10 }))],
    ['timeout', 'timeoutMs', () => values.get('a', any({ timeout: 10 }))],
    ['TimeoutMS', 'timeoutMs', () => values.has('a', any({ TimeoutMS: 10 }))],
    ['consistency', 'level', () => values.getEntry('a', any({ consistency: 'all' }))],
    ['nx', 'ifAbsent', () => values.delete('a', any({ nx: true }))],
    ['ifVersion', 'ifMatch', () => values.setMany([['a', 1]], any({ ifVersion: 'a' }))],
    ['abortSignal', 'signal', () => values.update('a', () => 1, any({ abortSignal: 1 }))],
    ['ttl', 'ttlMs', () => values.increment('a', 1, any({ ttl: 1000 }))],
    ['start', 'range', () => values.scanPage(any({ start: 'a' }))],
    ['above', undefined, () => values.scanPage({ range: any({ above: 'a' }) })],
    ['ttlMS', 'ttlMs', () => kv.keyspaces.create('a', {}, any({ ttlMS: 1 }))],
    ['validator', undefined, async () => kv.keyspace('a', any({ validator: 1 }))],
    ['hosts', 'nodes', () => connectWith(cluster.ports, { nodes: ['a'], ...any({ hosts: ['a'] }) })],
    ['force', undefined, () => kv.close(any({ force: true }))],
    ['timeout', 'timeoutMs', () => kv.keyspaces.list(any({ timeout: 10 }))],
    ['timeout', 'timeoutMs', () => kv.keyspaces.ensure('default', {}, any({ timeout: 10 }))],
    ['onCall', 'call', async () => kv.observe(any({ onCall: () => 1 }))],
    ['base', 'prefix', async () => kvDriver({ keyspace: values, ...any({ base: 'a' }) })],
  ])('refuses the unknown option %s by name, and suggests %s', async (name, meant, call: () => Promise<unknown>) => {
    const many = await cluster.failure(call());
    const error = (many.cause ?? many) as typeof many;
    expect(error.code).toBe('INVALID_OPTION');
    expect(error.message).toContain(`there is no option ${name}`);
    if (meant !== undefined) expect(error.message).toContain(`did you mean ${meant}?`);
  });

  it.each([
    ['EX', 'ttlMs? It counts milliseconds from now', () => values.set('a', 1, any({ EX: 10 }))],
    ['expiresIn', 'ttlMs? It counts milliseconds from now', () => values.set('a', 1, any({ expiresIn: 10 }))],
    ['expireAt', 'expiresAt? It counts milliseconds since 1970', () => values.touch('a', any({ expireAt: 10 }))],
    ['deadline', 'expiresAt? It counts milliseconds since 1970', () => values.set('a', 1, any({ deadline: 10 }))],
    ['deadline', 'timeoutMs? It counts milliseconds from now', () => values.get('a', any({ deadline: 10 }))],
    ['expiresAt', 'ttlMs? It counts milliseconds from now', () => values.increment('a', 1, any({ expiresAt: 10 }))],
    ['ttlMs', 'ttl? It counts seconds from now', async () => kvDriver({ keyspace: values, ...any({ ttlMs: 1 }) })],
  ])('gives a hint with the unit for %s: %s', async (_name, hint, call: () => Promise<unknown>) => {
    expect((await cluster.failure(call())).message).toContain(hint);
  });

  it('fails only the batch operation that has an unknown option', async () => {
    const operations = [
      { type: 'set', key: 'a', value: 1, ...any({ ttl: 1 }) } as const,
      { type: 'get', key: 'b' } as const,
    ];
    const outcomes = await cluster.settle(values.batch(operations));
    expect(outcomes).toMatchObject([{ error: { code: 'INVALID_OPTION', outcome: 'rejected' } }, { ok: true }]);
  });

  it('allows extra fields on an observer that is a class instance', () => {
    class Observer {
      calls = 0;
      call(): void {
        this.calls += 1;
      }
    }
    expect(() => kv.observe(new Observer())).not.toThrow();
    expect(() => kv.observe(any(() => 1))).toThrow(/options must be an object/);
  });

  it.each([1000, 'all', null])('refuses %j in place of an options object', async (options) => {
    const call = values.set('a', 1, any(options));
    expect(await cluster.failure(call)).toMatchObject({ code: 'INVALID_OPTION', outcome: 'rejected' });
    expect((await cluster.failure(values.batch([], any(options)))).code).toBe('INVALID_OPTION');
  });

  it.each([
    [new AbortController(), /pass its signal, { signal: controller.signal }/],
    [null, /signal must be an AbortSignal, got null/],
  ])('refuses %o in place of an AbortSignal', async (signal, message) => {
    const error = await cluster.failure(values.get('a', any({ signal })));
    expect(error).toMatchObject({ code: 'INVALID_OPTION', message: expect.stringMatching(message) as string });
  });

  it('ignores an unknown option that is undefined, and accepts the options of other calls', async () => {
    const shared = { r: 2, w: 2, ttlMs: 1000, ...any({ ttl: undefined }) };
    await cluster.settle(values.set('a', 1, shared));
    await cluster.settle(values.get('a', shared));
    await cluster.settle(values.delete('a', shared));
  });
});

describe('the error for an invalid number', () => {
  const calls: [string, (given: never) => Promise<unknown>][] = [
    ['ttlMs', (ttlMs) => values.set('a', 1, { ttlMs })],
    ['expiresAt', (expiresAt) => values.set('a', 1, { expiresAt })],
    ['r', (r) => values.get('a', { r })],
    ['the limit of a page', (limit) => values.scanPage({ limit })],
    ['the ttlMs of a lock', (ttlMs) => values.tryLock('a', { ttlMs })],
    ['the ttlMs of a keyspace', (ttlMs) => kv.keyspaces.create('a', { ttlMs })],
  ];

  it.each(calls.filter(([name]) => !name.includes('ttlMs')))(
    'says that %s must be a whole number',
    async (_name, call) => {
      expect((await cluster.failure(call(2.5 as never))).message).toMatch(/(whole number|integer) .*got 2\.5$/);
    },
  );

  it.each<(typeof calls)[number]>([
    ...calls,
    ['timeoutMs', (timeoutMs) => values.get('a', { timeoutMs })],
    ['the timeoutMs of a client', (timeoutMs) => connectWith(cluster.ports, { nodes: ['a'], timeoutMs })],
  ])('names the type if %s is a string or a BigInt', async (_name, call) => {
    expect((await cluster.failure(call('2' as never))).message).toMatch(/(number|integer).*got string$/);
    expect((await cluster.failure(call(2n as never))).message).toMatch(/got bigint$/);
  });
});

describe('connect', () => {
  const connect = (target: unknown): Promise<KvClient> => connectWith(cluster.ports, target as string);

  it('takes a URL', async () => {
    await using client = await cluster.settle(connectWith(cluster.ports, new URL('kv://127.0.0.1:7400?timeout=2s')));
    expect(client.cluster.members).toHaveLength(3);
  });

  it.each([
    [undefined, 'got undefined: is a variable unset?'],
    [null, 'got null'],
    [{}, 'the target must look like'],
    [{ nodes: 'a:1' }, 'nodes must be a list such as'],
    [{ nodes: [undefined] }, 'got "undefined"'],
    [{ nodes: ['a'], timeoutMs: '500' }, 'a timeout must be'],
  ])('refuses %j with a message that says what the target must be', async (target, message) => {
    const error = await cluster.failure(connect(target));
    expect(error.code).toBe('INVALID_TARGET');
    expect(error.message).toContain(message);
  });
});
