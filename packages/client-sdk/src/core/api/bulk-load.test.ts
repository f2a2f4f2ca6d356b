import { Readable } from 'node:stream';
import { beforeEach, describe, expect, it } from 'vitest';
import { refuse, writeReply } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { bulkLoad } from './bulk-load.ts';
import { maxPagedWrites } from './call-steps.ts';
import type { Keyspace } from './keyspace.ts';

let cluster: FakeCluster;
let values: Keyspace;
/** The number of pairs that the load has read. */
let read: number;

beforeEach(async () => {
  cluster = new FakeCluster();
  values = (await cluster.connect()).keyspace();
  read = 0;
  cluster.everywhere((message, node) => {
    const isBad = 'key' in message && new TextDecoder().decode(message.key) === 'bad';
    return (isBad ? refuse('VALUE_TOO_LARGE') : writeReply(cluster, 'applied'))(message, node);
  });
});

const puts = () => cluster.nodes.flatMap((node) => node.got('put'));

function* pairs(count: number, keyOf = (number: number) => `key-${number}`): Iterable<[string, number]> {
  while (read < count) yield [keyOf(read), read++];
}

async function* later<Item>(items: Iterable<Item>): AsyncIterable<Item> {
  for (const item of items) yield await Promise.resolve(item);
}

it.each([
  ['a generator', (count: number) => pairs(count)],
  ['an async generator', (count: number) => later(pairs(count))],
])('bulkLoad reads %s only as fast as its pairs are written, and returns their number', async (_, source) => {
  let [answered, mostAhead] = [0, 0];
  cluster.everywhere((message, node) => {
    mostAhead = Math.max(mostAhead, read - answered++);
    return writeReply(cluster, 'applied')(message, node);
  });
  expect(await cluster.settle(bulkLoad(values, source(1000)))).toBe(1000);
  expect([puts().length, mostAhead]).toEqual([1000, maxPagedWrites]);
});

it('bulkLoad copies each pair when the generator yields it, and applies the options', async () => {
  const bytes = new Uint8Array(1);
  function* reusing(): Iterable<[Uint8Array, Uint8Array]> {
    for (const byte of [1, 2]) yield [bytes.fill(byte), bytes];
  }
  await cluster.settle(bulkLoad(values, reusing(), { contentType: 'image/png' }));
  const sent = puts().map(({ key, value, contentType }) => [...key, ...value, contentType].join());
  expect(sent.sort()).toEqual(['1,1,image/png', '2,2,image/png']);
});

it('bulkLoad ends an endless load after a failed write, and names its key', async () => {
  const entries = pairs(Infinity, (number) => (number === 100 ? 'bad' : `key-${number}`));
  const error = await cluster.failure(bulkLoad(values, entries));
  expect(error).toMatchObject({ code: 'SOME_FAILED', outcome: 'unknown', key: 'bad', retryable: false });
  expect(error.message).toContain('after 100 pairs, at key "bad"');
  expect(error.outcomes).toEqual([{ ok: false, error: error.cause }]);
  expect(puts()).toHaveLength(read);
});

it('bulkLoad fails with the outcome rejected if no pair was stored', async () => {
  expect(await cluster.failure(bulkLoad(values, [['', 1]]))).toMatchObject({ outcome: 'rejected' });
});

it('bulkLoad throws the error of its source once the writes in flight have ended', async () => {
  const broken = new Error('the file ends too early');
  function* failing(): Iterable<[string, number]> {
    yield* pairs(10);
    throw broken;
  }
  await expect(cluster.settle(bulkLoad(values, failing()))).rejects.toBe(broken);
  expect(puts()).toHaveLength(10);
});

/** Returns a stream that yields a pair for each key, and then stays open and idle. */
function quietStream(...keys: string[]): Readable {
  const stream = new Readable({ objectMode: true, read: () => undefined });
  for (const key of keys) stream.push([key, 1]);
  return stream;
}

it('bulkLoad reports a failed write while its stream is idle, and destroys the stream', async () => {
  const stream = quietStream('good', 'bad');
  const error = await cluster.failure(bulkLoad(values, stream));
  expect(error).toMatchObject({ code: 'SOME_FAILED', key: 'bad' });
  expect([stream.destroyed, await error.late]).toEqual([true, undefined]);
});

it('bulkLoad stops at an abort while its generator is idle, writes the pair that arrives later, and closes the generator', async () => {
  const controller = new AbortController();
  let resume = (): void => undefined;
  let isClosed = false;
  async function* quiet(): AsyncIterable<[string, number]> {
    try {
      yield* pairs(2);
      await new Promise<void>((resolve) => (resume = resolve));
      yield ['late', 1];
    } finally {
      isClosed = true;
    }
  }
  const load = bulkLoad(values, quiet(), { signal: controller.signal });
  await cluster.time.pass(1000);
  controller.abort();
  const error = await cluster.failure(load);
  expect(error).toMatchObject({ code: 'SOME_FAILED', key: undefined, retryable: false, cause: { code: 'ABORTED' } });
  expect(error.message).toContain('after 2 pairs');
  resume();
  expect(await cluster.settle(error.late!)).toMatchObject({ key: 'late', ok: true, result: { outcome: 'applied' } });
  expect([isClosed, puts().length]).toEqual([true, 3]);
});

it.each([
  [['good', 1], { key: 'good', ok: true }],
  [['bad', 1], { key: 'bad', ok: false, error: { code: 'VALUE_TOO_LARGE' } }],
  ['no pair', { key: undefined, ok: false, error: { code: 'INVALID_KEYS' } }],
])(
  'after a failed write, bulkLoad reports the item %j that arrives late, and leaves the next item in the stream',
  async (item, late) => {
    const stream = quietStream('bad');
    const load = () => bulkLoad(values, stream.iterator({ destroyOnReturn: false }));
    const error = await cluster.failure(load());
    const rest = load();
    for (const each of [item, ['next', 1], null]) stream.push(each);
    await expect(error.late && cluster.settle(error.late)).resolves.toMatchObject(late);
    expect(await cluster.settle(rest)).toBe(1);
  },
);

it('bulkLoad releases the lock of a web stream before it reports the pair that arrived late', async () => {
  const { readable, writable } = new TransformStream<[string, number], [string, number]>();
  const writer = writable.getWriter();
  void writer.write(['bad', 1]);
  const error = await cluster.failure(bulkLoad(values, readable.values({ preventCancel: true })));
  void writer.write(['late', 1]);
  expect(await cluster.settle(error.late!)).toMatchObject({ key: 'late', ok: true });
  expect(readable.locked).toBe(false);
});

it('bulkLoad with an aborted signal fails as rejected without waiting for a pair', async () => {
  const load = bulkLoad(values, quietStream(), { signal: AbortSignal.abort() });
  expect(await cluster.failure(load)).toMatchObject({ outcome: 'rejected', cause: { code: 'ABORTED' } });
});

describe.each([
  ['bulkLoad', (entries: AsyncIterable<[string, number]>) => bulkLoad(values, entries)],
  ['setMany', (entries: AsyncIterable<[string, number]>) => values.setMany(entries)],
  ['deleteMany', (entries: AsyncIterable<[string, number]>) => values.deleteMany(keysOf(entries))],
])('if a write of %s fails and its source throws', (_name, load: (entries: never) => Promise<unknown>) => {
  const thrownAfter = (thrown: unknown): Promise<unknown> => {
    async function* failing(): AsyncIterable<[string, number]> {
      yield* later(pairs(3, (number) => (number === 1 ? 'bad' : 'good')));
      throw thrown;
    }
    return cluster.settle(load(failing() as never).catch((error: unknown) => error));
  };
  const writeError = { code: 'SOME_FAILED', key: 'bad' };

  it('the error of the source carries the failed write as writeError', async () => {
    const broken = new Error('the file ends too early');
    expect(await thrownAfter(broken)).toBe(broken);
    expect(broken).toMatchObject({ writeError });
  });

  it.each(['text', Object.freeze(new Error('frozen'))])(
    'a thrown %s becomes the cause of a new error that carries writeError',
    async (cause) => {
      expect(await thrownAfter(cause)).toMatchObject({ cause, writeError });
    },
  );
});

async function* keysOf(entries: AsyncIterable<[string, number]>): AsyncIterable<string> {
  for await (const [key] of entries) yield key;
}

it('bulkLoad refuses arguments of a wrong type', async () => {
  const calls = [bulkLoad(new Map() as never, []), bulkLoad(values, {} as never), bulkLoad(values, ['ab'] as never)];
  const errors = await Promise.all(calls.map((call) => call.catch((error: unknown) => error)));
  expect(errors).toMatchObject([{ code: 'INVALID_OPTION' }, { code: 'INVALID_KEYS' }, { code: 'INVALID_KEYS' }]);
  await expect(bulkLoad(values, 'pairs.jsonl' as never)).rejects.toMatchObject({ code: 'INVALID_KEYS' });
});
