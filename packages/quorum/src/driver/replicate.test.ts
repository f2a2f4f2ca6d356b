import * as fc from 'fast-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { formatVersion } from '../versions/version.ts';
import { type ReplicateOptions, replicate, type StoredRecord } from './index.ts';

type Stored = StoredRecord<string>;
type Fault = 'fails' | 'hangs' | undefined;

/** Keeps records as JSON, and fails or hangs when it is told to. */
class Store {
  readonly texts = new Map<string, string>();
  reads: Fault;
  writes: Fault;

  async get(key: string): Promise<Stored | null> {
    await suffer(this.reads);
    return JSON.parse(this.texts.get(key) ?? 'null') as Stored | null;
  }

  async set(key: string, record: Stored): Promise<void> {
    await suffer(this.writes);
    this.texts.set(key, JSON.stringify(record));
  }
}

async function suffer(fault: Fault): Promise<void> {
  if (fault === 'fails') throw new Error('no connection');
  if (fault === 'hangs') await new Promise(() => undefined);
}

function threeStores(options: Partial<ReplicateOptions<string>> = {}) {
  const stores = { a: new Store(), b: new Store(), c: new Store() };
  return { ...stores, keys: replicate<string>({ stores, ...options }) };
}

const idle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

afterEach(() => void vi.useRealTimers());

describe.each(['a', 'b', 'c'] as const)('replicate() with a faulty store %s', (name) => {
  it.each(['fails', 'hangs'] as const)(
    'all calls succeed at once if the store %s, and leave no timer',
    async (fault) => {
      vi.useFakeTimers();
      const { keys, [name]: store } = threeStores();
      store.reads = store.writes = fault;
      expect(await keys.get('key')).toBeUndefined();
      expect(await keys.set('key', 'value')).toMatchObject({ outcome: 'applied', receipt: { got: 2, needed: 2 } });
      expect(await keys.get('key')).toBe('value');
      await keys.delete('key');
      expect(await keys.get('key')).toBeUndefined();
      expect(vi.getTimerCount()).toBe(0);
    },
  );

  it.each(['new', undefined])('get() repairs the store after the store missed the change to %s', async (value) => {
    const { keys, a, b, c, [name]: store } = threeStores();
    await keys.set('key', 'old');
    await idle();
    store.writes = 'fails';
    await (value === undefined ? keys.delete('key') : keys.set('key', value));
    await idle();
    expect(store.texts.get('key')).toContain('old');
    store.writes = undefined;
    expect(await keys.get('key')).toBe(value);
    await idle();
    expect([b.texts, c.texts]).toEqual([a.texts, a.texts]);
  });
});

describe('a call without a quorum', () => {
  it('is WRITE_REJECTED only if no store was asked to write', async () => {
    const { keys, a, b, c } = threeStores();
    a.reads = b.reads = c.reads = 'fails';
    const cause = new Error('no connection');
    await expect(keys.set('key', 'value')).rejects.toMatchObject({ code: 'WRITE_REJECTED', cause });
    c.reads = undefined;
    c.writes = 'fails';
    await expect(keys.set('key', 'value')).rejects.toMatchObject({ code: 'WRITE_UNKNOWN' });
  });

  it('reports the answer of each store in the error message', async () => {
    const { keys, a, b } = threeStores();
    a.writes = b.writes = 'fails';
    await expect(keys.set('key', 'value')).rejects.toThrow(
      'the write may or may not take effect (too-few-replicas): 1 of the 2 needed stores answered; a: no connection; b: no connection; c: applied',
    );
  });

  it('fails after timeoutMs', async () => {
    vi.useFakeTimers();
    const { keys, a, b } = threeStores({ timeoutMs: 100 });
    a.reads = b.reads = 'hangs';
    const codes: unknown[] = [];
    for (const call of [keys.get('key'), keys.delete('key')])
      call.catch(({ code }: { code: string }) => codes.push(code));
    await vi.advanceTimersByTimeAsync(99);
    expect(codes).toEqual([]);
    await vi.advanceTimersByTimeAsync(1);
    expect(codes).toEqual(['READ_FAILED', 'WRITE_UNKNOWN']);
  });

  it('get() fails instead of returning a value that a later read could miss', async () => {
    const { keys, b, c } = threeStores();
    b.writes = c.writes = 'fails';
    await expect(keys.set('key', 'value')).rejects.toMatchObject({ code: 'WRITE_UNKNOWN' });
    await expect(keys.get('key')).rejects.toThrow('repair-incomplete');
  });

  it.each<[string, object, string]>([
    ['returns unparsed JSON', { get: () => '{}', set: (): void => undefined }, 'get must return the record'],
    ['returns false from set', { get: (): void => undefined, set: () => false }, 'set returned false'],
    [
      'returns nothing from setIfNewer',
      { get: (): void => undefined, setIfNewer: (): void => undefined },
      'setIfNewer must return',
    ],
  ])('reports the name and the fault of a store that %s', async (_what, store, message) => {
    await expect(replicate({ stores: { only: store as never } }).set('key', 1)).rejects.toThrow(`only: ${message}`);
  });
});

it('a write that loses against the fast clock of another process is superseded, and the next one wins', async () => {
  const { keys, a, b } = threeStores();
  const version = { ms: Date.now() + 60_000, counter: 0, actor: 'ab'.repeat(16) };
  for (const store of [a, b]) await store.set('key', { version: formatVersion(version), value: 'theirs' });
  expect(await keys.set('key', 'ours')).toMatchObject({ outcome: 'superseded', winner: version });
  expect(await keys.set('key', 'ours')).toMatchObject({ outcome: 'applied' });
  expect(await keys.get('key')).toBe('ours');
});

it.each(['set', 'setIfNewer'])(
  'with %s, reads see acknowledged writes and stores end equal, in any order of replies',
  async (method) => {
    const property = fc.property(fc.scheduler(), async (scheduler) => {
      const maps = [0, 1, 2].map(() => new Map<string, StoredRecord<number>>());
      const later = <Result>(run: () => Result): Promise<Result> => scheduler.schedule(Promise.resolve()).then(run);
      const storeOf = (map: (typeof maps)[number]): never =>
        ({
          get: (key: string) => later(() => map.get(key)),
          [method]: (key: string, record: StoredRecord<number>) =>
            later(() => {
              if (method === 'set' || record.version > (map.get(key)?.version ?? '')) map.set(key, record);
              return map.get(key)?.version;
            }),
        }) as never;
      const stores = Object.fromEntries(maps.map((map, index) => [index, storeOf(map)]));
      const writeThenRead = async (value: number): Promise<void> => {
        const keys = replicate<number>({ stores });
        await keys.set('key', value);
        expect(await keys.get('key')).toBeGreaterThanOrEqual(value);
      };
      await scheduler.waitFor(Promise.all([1, 2, 3, 4].map(writeThenRead)));
      await scheduler.waitIdle();
      expect(maps.map((map) => map.get('key')?.value)).toEqual([4, 4, 4]);
    });
    await fc.assert(property, { numRuns: 40 });
  },
);

describe('writes of one key', () => {
  /** Returns a store that takes `delayMs` for each call, and records the values written to it. */
  function slowStore(delayMs: number) {
    const written: StoredRecord<number>[] = [];
    const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));
    const store = {
      isDown: false,
      values: () => written.map(({ value }) => value),
      get: () => (store.isDown ? Promise.reject(new Error('no connection')) : pause().then(() => written.at(-1))),
      set: (_key: string, record: StoredRecord<number>) => pause().then(() => written.push(record)),
    };
    return store;
  }

  async function inVirtualTime<Result>(run: () => Promise<Result>): Promise<Result> {
    vi.useFakeTimers();
    const [result] = await Promise.all([run(), vi.runAllTimersAsync()]);
    return result;
  }

  it('all report applied in a burst, although each store writes only the first and the last value', async () => {
    const stores = { a: slowStore(5), b: slowStore(5), c: slowStore(5) };
    const keys = replicate({ stores });
    const results = await inVirtualTime(() => Promise.all(Array.from({ length: 1000 }, (_, n) => keys.set('key', n))));
    expect(new Set(results.map(({ outcome }) => outcome))).toEqual(new Set(['applied']));
    for (const store of Object.values(stores)) expect(store.values()).toEqual([0, 999]);
  });

  it('build no backlog at a slow store, so that store can complete the quorum when a fast store fails', async () => {
    const stores = { a: slowStore(1), b: slowStore(1), far: slowStore(30) };
    const keys = replicate({ stores, timeoutMs: 200 });
    const read = await inVirtualTime(async () => {
      for (let step = 1; step <= 100; step++) await keys.set('key', step);
      stores.a.isDown = true;
      await keys.set('key', 101);
      return keys.get('key');
    });
    expect(read).toBe(101);
  });

  it('can be superseded by the stored record, but not by a later write of the same merged batch', async () => {
    const only = slowStore(5);
    const keys = replicate({ stores: { only } });
    const results = await inVirtualTime(async () => {
      const { version } = await keys.set('key', 0);
      await only.set('key', { version: formatVersion({ ...version, ms: version.ms + 1000 }), value: -1 });
      const early = [keys.set('key', 1), keys.set('key', 2)];
      vi.setSystemTime(version.ms + 2000);
      return Promise.all([...early, keys.set('key', 3)]);
    });
    expect(results.map(({ outcome }) => outcome)).toEqual(['superseded', 'superseded', 'applied']);
    expect(only.values()).toEqual([0, -1, 3]);
  });

  it.each([
    ['reads', 'WRITE_REJECTED'],
    ['writes', 'WRITE_UNKNOWN'],
  ] as const)('that were merged all fail if the %s of the store fail', async (calls, code) => {
    const only = Object.assign(new Store(), { [calls]: 'fails' });
    const keys = replicate({ stores: { only } });
    const results = await Promise.allSettled(['a', 'b', 'c'].map((value) => keys.set('key', value)));
    expect(results).toMatchObject(Array(3).fill({ reason: { code } }));
  });
});

it('replicate() stores a key only in the n stores that ownersOf names', async () => {
  const { keys, a, b, c } = threeStores({ n: 2, r: 1, w: 2, ownersOf: (key) => key.split('') });
  await Promise.all([keys.set('ab', 'first'), keys.set('cb', 'second')]);
  expect([a, b, c].map(({ texts }) => [...texts.keys()])).toEqual([['ab'], ['ab', 'cb'], ['cb']]);
  expect(await keys.get('cb')).toBe('second');
  for (const key of ['aa', 'ax', 'abc']) await expect(keys.get(key)).rejects.toMatchObject({ code: 'INVALID_QUORUM' });
});

const shared = new Map<string, Stored>();
it.each([
  [{ w: 0 }, 'w must be an integer from 1 to 3'],
  [{ r: NaN }, 'r must be an integer from 1 to 3'],
  [{ n: 4 }, 'n must be an integer from 1 to 3'],
  [{ n: 2 }, 'ownersOf must be a function'],
  [{ timeoutMs: Infinity }, 'timeoutMs must be'],
  [{ timeout: 1 }, 'there is no option timeout'],
  [{ stores: {} }, 'stores must be an object'],
  [{ stores: { a: { get: (): void => undefined } } }, 'the store a must have the methods'],
  [{ stores: { a: shared, b: shared } }, 'stores must be distinct'],
])('replicate() rejects the options %o', (options, message) => {
  expect(() => threeStores(options as object)).toThrow(message);
});

it('get() rejects a key that is not a string, and set() rejects the value undefined', async () => {
  const { keys } = threeStores();
  await expect(keys.get(1 as never)).rejects.toMatchObject({ name: 'QuorumError', code: 'INVALID_ARGUMENT' });
  await expect(keys.set('key', undefined as never)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
});

it('a record with the highest possible version is ignored as damaged, and does not block other writes', async () => {
  const { a, keys } = threeStores();
  await keys.set('damaged', 'true');
  a.texts.set('damaged', JSON.stringify({ version: `${'f'.repeat(16)}-${'0'.repeat(32)}`, value: 'false' }));
  expect(await keys.get('damaged')).toBe('true');
  expect((await keys.set('other', 'value')).outcome).toBe('applied');
});

it('a value that the stores cannot encode fails only its own write', async () => {
  const { keys } = threeStores();
  const ends = await Promise.allSettled(['one', 'two', 3n].map((value) => keys.set('key', value as string)));
  expect(ends).toMatchObject([
    { value: { outcome: 'applied' } },
    { value: { outcome: 'applied' } },
    { status: 'rejected' },
  ]);
  expect(await keys.get('key')).toBe('two');
});

describe.each([undefined, 'old'])('a burst of writes to a key with the value %s', (old) => {
  it('fails after a few calls if the stores refuse every write', async () => {
    const { keys, a, b, c } = threeStores();
    if (old !== undefined) await keys.set('key', old);
    await idle();
    a.writes = b.writes = c.writes = 'fails';
    const set = vi.spyOn(a, 'set');
    const ends = await Promise.allSettled(Array.from({ length: 100 }, (_, index) => keys.set('key', `${index}`)));
    expect(ends).toMatchObject(Array(100).fill({ reason: { cause: { message: 'no connection' } } }));
    expect(set).toHaveBeenCalledTimes(3);
  });

  it.each([[[]], [['good']]])('stores the valid values %j, however many unencodable values follow', async (good) => {
    const { keys } = threeStores();
    if (old !== undefined) await keys.set('key', old);
    await idle();
    const values = [0n, ...good, ...Array<bigint>(20).fill(1n)];
    const ends = await Promise.allSettled(values.map((value) => keys.set('key', value as string)));
    expect(ends.map(({ status }) => status === 'fulfilled')).toEqual(values.map((value) => value === 'good'));
    expect(await keys.get('key')).toBe(good[0] ?? old);
  });
});
