/** Calls copy their arguments, so the caller may reuse a buffer or an object at once, usually for the next call. */
import { beforeEach, describe, expect, it } from 'vitest';
import { writeReply } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import type { StandardSchema } from '../values/standard-schema.ts';
import type { Keyspace } from './keyspace.ts';

/** More calls than can be in flight at once, so that some of them wait. */
const many = Array.from({ length: 400 }, (_, index) => index);

let cluster: FakeCluster;
beforeEach(() => {
  cluster = new FakeCluster();
  cluster.everywhere(writeReply(cluster, 'applied'));
});

function schemaThat(judge: <Result>(result: Result) => Result | Promise<Result>): StandardSchema {
  return { '~standard': { version: 1, vendor: 'test', validate: (value) => judge({ value }) } };
}

const keyspaces = {
  'without a schema': undefined,
  'with a schema': schemaThat((result) => result),
  'with a schema that takes its time': schemaThat(async (result) => result),
};

async function open(schema: StandardSchema | undefined): Promise<Keyspace> {
  const kv = await cluster.connect();
  return schema === undefined ? kv.keyspace() : kv.keyspace('default', { schema });
}

function written(): Map<string, string> {
  const puts = cluster.nodes.flatMap((node) => node.got('put'));
  return new Map(puts.map(({ key, value }) => [Buffer.from(key).toString(), Buffer.from(value).toString()]));
}

describe.each(Object.entries(keyspaces))('%s', (_name, schema) => {
  it('set stores the key and the value as they were at the time of the call', {
    tags: 'thorough',
  }, async () => {
    const values = await open(schema);
    const buffer = Buffer.alloc(3);
    const object = { n: 0 };
    const writes = many.flatMap((n) => {
      buffer.write(String(n).padStart(3, '0'));
      object.n = n;
      return [values.set(buffer, buffer), values.set(`object ${n}`, object)];
    });
    buffer.fill('x');
    await cluster.settle(Promise.all(writes));
    const expected = many.flatMap((n) => {
      const text = String(n).padStart(3, '0');
      return [[text, text] as const, [`object ${n}`, `{"n":${n}}`] as const];
    });
    expect(written()).toEqual(new Map(expected));
  });

  it('batch copies the keys and values of all its operations at the time of the call', async () => {
    const values = await open(schema);
    const buffers = many.map((n) => Buffer.from(`value ${n}`));
    const operations = buffers.map((value, n) => ({ type: 'set', key: Buffer.from(`key ${n}`), value }) as const);
    const batch = values.batch(operations);
    for (const { key, value } of operations) {
      key.fill('x');
      value.fill('x');
    }
    await cluster.settle(batch);
    expect(written()).toEqual(new Map(many.map((n) => [`key ${n}`, `value ${n}`])));
  });
});

describe.each(Object.entries(keyspaces))('%s, given a generator that reuses one buffer', (_name, schema) => {
  const texts = many.map((n) => String(n).padStart(3, '0'));
  function* filled(): Generator<Buffer> {
    const buffer = Buffer.alloc(3);
    for (const text of texts) {
      buffer.write(text);
      yield buffer;
    }
  }
  function* entries(): Generator<[Buffer, Buffer]> {
    for (const buffer of filled()) yield [buffer, buffer];
  }

  it('setMany stores every entry as it was yielded, and deleteMany deletes every key', {
    tags: 'thorough',
  }, async () => {
    const values = await open(schema);
    await cluster.settle(values.setMany(entries()));
    expect(written()).toEqual(new Map(texts.map((text) => [text, text])));
    await cluster.settle(values.deleteMany(filled()));
    const deleted = cluster.nodes.flatMap((node) => node.got('delete').map(({ key }) => Buffer.from(key).toString()));
    expect(deleted.toSorted()).toEqual(texts);
  });
});

describe('writes to one key that are not awaited keep their order', () => {
  /** A schema that validates the text `slow` after a second, and all other values at once. */
  const hesitant = schemaThat((result) => {
    if ((result as { value?: unknown }).value !== 'slow') return result;
    return new Promise((resolve) => cluster.time.set(1000, () => resolve(result)));
  });

  it('with a synchronous schema', async () => {
    const values = await open(keyspaces['with a schema']);
    const [set, deleted] = await cluster.settle(Promise.all([values.set('a', 1), values.delete('a')]));
    expect(set.version < deleted.version).toBe(true);
  });

  it('behind a large setMany', async () => {
    const values = await open(undefined);
    const all = values.setMany(many.map((n) => [`${n}`, 'old']));
    const later = Promise.all([values.set('399', 'new'), values.delete('398')]);
    const [batch, [set, deleted]] = await cluster.settle(Promise.all([all, later]));
    expect(batch[399]!.version < set.version).toBe(true);
    expect(batch[398]!.version < deleted.version).toBe(true);
  });

  it('behind a write with a slow schema, which does not delay other keys', async () => {
    const values = await open(hesitant);
    const calls = [values.set('a', 'slow'), values.set('a', 'quick'), values.delete('a'), values.set('b', 'quick')];
    const [slow, quick, deleted, other] = (await cluster.settle(Promise.all(calls))).map(({ version }) => version);
    expect([other, slow, quick, deleted].toSorted()).toEqual([other, slow, quick, deleted]);
  });

  it('behind a write whose schema never answers, and which times out', async () => {
    const endless = schemaThat((result) =>
      (result as { value?: unknown }).value === 'slow' ? new Promise(() => undefined) : result,
    );
    const values = await open(endless);
    const slow = values.set('a', 'slow', { timeoutMs: 300 });
    const quick = values.set('a', 'quick');
    const message = 'no schema answered within 300 ms whether the value fits';
    expect(await cluster.failure(slow)).toMatchObject({ code: 'TIMEOUT', outcome: 'rejected', message });
    expect((await cluster.settle(quick)).outcome).toBe('applied');
  });

  it('if the client learns of the keyspace between the first and the second write', async () => {
    const kv = await cluster.connect();
    for (const node of cluster.nodes.slice(1)) node.isDumb = true;
    const orders = kv.keyspace('orders');
    const first = orders.set('a', 1);
    await cluster.time.pass(10);
    const [keyspace] = cluster.topology().keyspaces;
    cluster.further.push({ ...keyspace!, id: 2, name: 'orders' });
    await cluster.settle(kv.keyspaces.list());
    const [one, two] = await cluster.settle(Promise.all([first, orders.set('a', 2)]));
    expect(one.version < two.version).toBe(true);
  });
});
