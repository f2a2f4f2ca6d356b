import { inspect } from 'node:util';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { aVersion, found, refuse } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { connectWith, type KvClient } from '../api/client.ts';
import { KvError } from './errors.ts';
import type { StandardSchema } from './standard-schema.ts';

let cluster: FakeCluster;
let kv: KvClient;

beforeEach(async () => {
  cluster = new FakeCluster();
  const [first] = cluster.topology().keyspaces;
  cluster.further.push(
    { ...first!, id: 2, name: 'strong', mode: 'strong', sloppy: false },
    { ...first!, id: 3, name: 'carts', conflict: 'siblings', sloppy: false },
  );
  kv = await cluster.connect();
});

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Fails unless the usual ways to log an error leave the secret out, as text and as bytes. */
function expectSilenceOn(secret: string, error: KvError): void {
  const logged = [JSON.stringify(error), inspect(error, { depth: null, breakLength: Number.POSITIVE_INFINITY })];
  for (const text of logged) {
    expect(text).not.toContain(secret);
    expect(text).not.toMatch(/Uint8Array|"0":/);
  }
}

describe('an error that is logged', () => {
  const token = 'kv_abcdefgh_MadeUpMadeUpMadeUp';

  it.each([
    `kvs://app:${token}@a:1`,
    `kvs://${token}@a`,
    `kvs://a?token=${token}`,
    `kvs://a/${token}`,
    `kvs://${token}`,
    'redis://app:MadeUp@a:1',
    'kvs://a?timeout=1s&password=MadeUp',
    token,
    { nodes: [`${token}@a:1`] },
    { nodes: ['a?password=MadeUp'] },
    { nodes: token },
    { nodes: ['a'], tls: 'MadeUp' },
    new URL(`kvs://app:${token}@a:1`),
  ])('contains no secret of the target %s, and nothing is dialled', async (target) => {
    cluster.dials.length = 0;
    expectSilenceOn('MadeUp', await cluster.failure(connectWith(cluster.ports, target as string)));
    expect(cluster.dials).toEqual([]);
  });

  it.each(['hidden', '{"a": hidden}', '["hidden", 12345678901234567, x]', '[1318796827993409899]'])(
    'contains no part of the stored text %s, although error.raw has it',
    async (text) => {
      cluster.everywhere(found(cluster, 'application/json', bytesOf(text)));
      const error = await cluster.failure(kv.keyspace().get('a'));
      expect([error.code, error.raw]).toEqual(['UNDECODABLE_VALUE', bytesOf(text)]);
      for (const secret of ['hidden', '131879682']) expectSilenceOn(secret, error);
    },
  );

  it('contains no siblings, and no values of the other keys of a failed getMany', async () => {
    const sibling = { version: aVersion, contentType: 'text/plain', codec: 0, rawLength: 6, value: bytesOf('hidden') };
    cluster.everywhere((message) => {
      const siblings = message.type === 'get-siblings' && message.key.length === 1 ? [sibling] : [sibling, sibling];
      return { type: 'siblings', siblings, receipt: cluster.receipt(2, 2) };
    });
    const several = await cluster.failure(kv.keyspace('carts').get('two'));
    const some = await cluster.failure(kv.keyspace('carts').getMany(['1', 'two'], { values: true }));
    expect([several.siblings?.length, some.outcomes?.length]).toEqual([2, 2]);
    for (const error of [several, some]) expectSilenceOn('hidden', error);
  });

  it('contains no value that a schema quotes', async () => {
    const issues = [
      { message: 'Expected number but received "\\nHidden"', path: ['pin'], input: 'hidden' },
      { message: 'Required', path: ['name'] },
    ];
    const schema: StandardSchema = { '~standard': { version: 1, vendor: 'test', validate: () => ({ issues }) } };
    const error = await cluster.failure(kv.keyspace('default', { schema }).set('a', { pin: '\nHidden' }));
    expectSilenceOn('idden', error);
    expect(error.message).toContain('pin: not valid (see error.cause); name: Required');
    expect(error.cause).toBe(issues);
  });

  it('contains no value that was passed as the wrong argument', async () => {
    const values = kv.keyspace('strong');
    const wrong = 'hidden' as never;
    for (const call of [
      values.set('a', 1, wrong),
      values.set('a', 1, { ifMatch: wrong }),
      values.increment('a', wrong),
    ].map((each) => each.catch((error: unknown) => error))) {
      expectSilenceOn('hidden', (await cluster.settle(call)) as KvError);
    }
  });
});

describe('the stack of an error', () => {
  const { stackTraceLimit } = Error;
  // Uses Node's default limit. The test runner sets a higher limit.
  beforeEach(() => void (Error.stackTraceLimit = 10));
  afterEach(() => void (Error.stackTraceLimit = stackTraceLimit));

  type CallContext = (key: string) => Promise<unknown>;
  const calls: [string, CallContext][] = [
    ['get', (key) => kv.keyspace().get(key)],
    ['getEntry', (key) => kv.keyspace().getEntry(key)],
    ['getSiblings', (key) => kv.keyspace('carts').getSiblings(key)],
    ['has', (key) => kv.keyspace().has(key)],
    ['set', (key) => kv.keyspace().set(key, 1)],
    ['set of a Map', (key) => kv.keyspace().set(key, { a: [{ b: new Map() }] })],
    ['delete', (key) => kv.keyspace().delete(key)],
    ['touch', (key) => kv.keyspace().touch(key)],
    ['update', (key) => kv.keyspace('strong').update(key, () => 1)],
    ['increment', (key) => kv.keyspace('strong').increment(key)],
    ['increment where it is refused', (key) => kv.keyspace().increment(key)],
    ['get in no keyspace', (key) => kv.keyspace('none').get(key)],
    ['getMany', (key) => kv.keyspace().getMany([key], { values: true })],
    ['setMany', (key) => kv.keyspace().setMany([[key, 1]])],
    ['deleteMany', (key) => kv.keyspace().deleteMany([key])],
    ['batch', (key) => kv.keyspace().batch([{ type: 'set', key, value: 1 }])],
    ['scan', () => kv.keyspace().scan().next()],
    ['scanPage', () => kv.keyspace().scanPage()],
    ['create', () => kv.keyspaces.create('new')],
    ['ensure', () => kv.keyspaces.ensure('new')],
    ['drop', () => kv.keyspaces.drop('carts', { confirm: 'carts' })],
    ['connect', () => connectWith(cluster.ports, 'kv://127.0.0.1:9?timeout=1s')],
  ];

  async function theCaller(call: CallContext, key: string): Promise<unknown> {
    try {
      const result = await call(key);
      return Array.isArray(result) ? (result[0] as { error?: unknown }).error : result;
    } catch (error) {
      return error;
    }
  }

  it.each(calls)('from %s names the caller after a timeout, a refusal or an invalid key', async (_, call) => {
    for (const [behaviour, key] of [
      [() => 'silence' as const, 'a'],
      [refuse('FORBIDDEN'), 'a'],
      [refuse('FORBIDDEN'), ''],
    ] as const) {
      cluster.everywhere(behaviour);
      const error = await cluster.settle(theCaller(call, key));
      expect(error).toBeInstanceOf(KvError);
      expect((error as KvError).stack).toContain('theCaller');
    }
  });

  it('from keyspaces.list names the caller', async () => {
    for (const node of cluster.nodes) node.isDumb = true;
    const error = await cluster.settle(theCaller(() => kv.keyspaces.list({ timeoutMs: 50 }), ''));
    expect((error as KvError).stack).toContain('theCaller');
  });
});

describe('instanceof KvError', () => {
  it('accepts the errors of another copy of this package, and nothing else', async () => {
    vi.resetModules();
    const other = await import('./errors.ts');
    expect(other.KvError).not.toBe(KvError);
    expect(new other.KvError('CLOSED', 'closed') instanceof KvError).toBe(true);
    const lookalike = Object.assign(new Error('closed'), { name: 'KvError', code: 'CLOSED' });
    for (const value of [lookalike, null, undefined, 'KvError'] as unknown[])
      expect(value instanceof KvError).toBe(false);
  });

  it('does not treat a plain KvError as an instance of a subclass', () => {
    class Special extends KvError {}
    expect(new Special('CLOSED', 'closed') instanceof Special).toBe(true);
    expect(new KvError('CLOSED', 'closed') instanceof Special).toBe(false);
  });
});
