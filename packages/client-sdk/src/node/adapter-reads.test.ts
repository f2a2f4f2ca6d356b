import { beforeEach, describe, expect, it } from 'vitest';
import type { Keyspace } from '../core/index.ts';
import { found, refuse } from '../testing/fake-answers.ts';
import { FakeCluster } from '../testing/fake-cluster.ts';
import { markedType, ownerMark } from './adapter-marks.ts';
import { KeyvKv } from './keyv/index.ts';
import kvDriver from './unstorage/index.ts';

let cluster: FakeCluster;
let keyspace: Keyspace;

beforeEach(async () => {
  cluster = new FakeCluster(3);
  keyspace = (await cluster.connect()).keyspace();
});

describe.each([
  {
    adapter: 'keyv' as const,
    has: (key: string) => new KeyvKv(keyspace).has(key),
    getMany: (keys: string[]) => new KeyvKv(keyspace).getMany(keys),
  },
  {
    adapter: 'unstorage' as const,
    has: async (key: string) => await kvDriver({ keyspace }).hasItem(key, {}),
    getMany: async (keys: string[]) => await kvDriver({ keyspace }).getItems?.(keys.map((key) => ({ key }))),
  },
])('the reads of $adapter', ({ adapter, has, getMany }) => {
  const contentType = markedType('', ownerMark(adapter, ''));

  it('has leaves the value on the node', async () => {
    const wanted: string[] = [];
    cluster.everywhere((message, node) => {
      if (message.type === 'get') wanted.push(message.want);
      return found(cluster, contentType, new Uint8Array(0))(message, node);
    });
    expect(await cluster.settle(has('key'))).toBe(true);
    expect(wanted).toEqual(['version']);
  });

  it('a read of many keys throws SOME_FAILED with the outcome of each key', async () => {
    const serve = found(cluster, contentType, new Uint8Array(0));
    cluster.everywhere((message, node) =>
      (message.type === 'get' && message.key.length > 1 ? refuse('FORBIDDEN') : serve)(message, node),
    );
    const error = await cluster.settle(getMany(['a', 'secret']).catch((thrown: unknown) => thrown));
    expect(error).toMatchObject({ code: 'SOME_FAILED', outcomes: [{ ok: true }, { ok: false }] });
  });
});
