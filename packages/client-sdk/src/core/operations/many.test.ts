import type { Message } from '@kv/wire';
import { beforeEach, describe, expect, it } from 'vitest';
import { found, refuse, writeReply } from '../../testing/fake-answers.ts';
import { type Behaviour, FakeCluster } from '../../testing/fake-cluster.ts';
import type { Keyspace } from '../api/keyspace.ts';
import type { StandardSchema } from '../values/standard-schema.ts';

let cluster: FakeCluster;
let values: Keyspace;

beforeEach(async () => {
  cluster = new FakeCluster();
  const kv = await cluster.connect();
  values = kv.keyspace();
});

const keyOf = (message: Message): string => ('key' in message ? new TextDecoder().decode(message.key) : '');

/** Uses `bad` for keys that begin with "bad", and `good` for all other keys. */
const unless =
  (bad: Behaviour, good: Behaviour): Behaviour =>
  (message, node) =>
    (keyOf(message).startsWith('bad') ? bad : good)(message, node);

describe('setMany and deleteMany', () => {
  it('accept pairs, a Map or Object.entries, and return one result per entry', async () => {
    cluster.everywhere(writeReply(cluster, 'applied'));
    const map = new Map([
      ['a', 1],
      ['b', 2],
    ]);
    for (const entries of [map, [...map], Object.entries({ a: 1, b: 2 })]) {
      expect(await cluster.settle(values.setMany(entries, { ttlMs: 5000 }))).toMatchObject([
        { outcome: 'applied' },
        { outcome: 'applied' },
      ]);
    }
    expect(cluster.nodes.flatMap((node) => node.got('put'))).toHaveLength(6);
    expect(await cluster.settle(values.deleteMany(map.keys()))).toHaveLength(2);
  });

  it('fail with SOME_FAILED after all writes have ended, and name the failed key', async () => {
    cluster.everywhere(unless(refuse('INVALID_QUORUM'), writeReply(cluster, 'applied')));
    const error = await cluster.failure(values.setMany(['a', 'bad', 'b'].map((key) => [key, 1] as const)));
    expect(error).toMatchObject({ code: 'SOME_FAILED', outcome: 'unknown', key: 'bad', retryable: false });
    expect(error.outcomes).toMatchObject([{ ok: true }, { error: { code: 'INVALID_QUORUM' } }, { ok: true }]);
    expect(error.message).toContain('1 of 3 failed, the first for key "bad"');
    expect((await cluster.failure(values.deleteMany(['bad']))).outcome).toBe('rejected');
  });

  it('refuse an argument that is not iterable, such as a plain object or a promise', async () => {
    for (const wrong of [{ a: 1 }, Promise.resolve([])]) {
      await expect(values.setMany(wrong as never)).rejects.toMatchObject({ code: 'INVALID_KEYS' });
      await expect(values.deleteMany(wrong as never)).rejects.toMatchObject({ code: 'INVALID_KEYS' });
    }
  });

  it('do not treat a string as a list of one-character keys', async () => {
    expect((await cluster.failure(values.deleteMany('user:1'))).code).toBe('KEY_INVALID');
    expect(cluster.nodes.flatMap((node) => node.got('delete'))).toEqual([]);
  });
});

it('setMany reports an invalid key even if an async schema also refuses the value', async () => {
  const validate = async () => ({ issues: [{ message: 'no' }] });
  const schema: StandardSchema = { '~standard': { version: 1, vendor: 'test', validate } };
  const kv = await cluster.connect();
  const error = await cluster.failure(kv.keyspace('default', { schema }).setMany([['', 1]]));
  expect(error).toMatchObject({ code: 'SOME_FAILED', cause: { code: 'KEY_EMPTY' } });
});

describe('getMany with values', () => {
  it('returns the values, and undefined for absent keys', async () => {
    const absent: Behaviour = () => ({ type: 'get-reply', found: 'absent', receipt: cluster.receipt(2, 2) });
    const seven = found(cluster, 'application/json', new TextEncoder().encode('7'));
    cluster.everywhere(unless(absent, seven));
    expect(await cluster.settle(values.getMany(['a', 'bad', 'b'], { values: true }))).toEqual([7, undefined, 7]);
  });

  it('fails with SOME_FAILED if one read fails, and has the outcomes of all reads', async () => {
    cluster.everywhere(unless(refuse('INVALID_QUORUM'), found(cluster, 'text/plain', new TextEncoder().encode('x'))));
    const error = await cluster.failure(values.getMany(['a', 'bad'], { values: true }));
    expect(error).toMatchObject({ code: 'SOME_FAILED', outcome: undefined, outcomes: [{ ok: true }, { ok: false }] });
  });
});

describe('many writes from an async iterable', () => {
  it('are read only as fast as they are written', async () => {
    for (const node of cluster.nodes) node.worksForMs = 20;
    const sent = (): number => cluster.nodes.flatMap((node) => node.got('put')).length;
    let mostAhead = 0;
    async function* entries(): AsyncGenerator<[string, number]> {
      for (let number = 0; number < 200; number += 1) {
        mostAhead = Math.max(mostAhead, number - sent());
        yield [`${number}`, number];
      }
    }
    expect(await cluster.settle(values.setMany(entries()))).toHaveLength(200);
    expect(mostAhead).toBeLessThanOrEqual(64);
  });

  it('each get an outcome, and finish before an error of the iterable is thrown', async () => {
    const broken = new Error('the source broke');
    async function* keys(isBroken: boolean): AsyncGenerator<string> {
      yield* ['a', '', 'b'];
      if (isBroken) throw broken;
    }
    await expect(cluster.settle(values.deleteMany(keys(true)))).rejects.toBe(broken);
    expect(cluster.nodes.flatMap((node) => node.got('delete'))).toHaveLength(2);
    const { code, outcomes } = await cluster.failure(values.deleteMany(keys(false)));
    expect([code, outcomes?.map(({ ok }) => ok)]).toEqual(['SOME_FAILED', [true, false, true]]);
  });
});
