/** Tests behaviour that programs for `classic-level` rely on, and that the suite of `abstract-level` does not check. */
import { readdirSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { inlineJobs } from '../core/index.ts';
import { openStorage, readLog, repairStorage } from '../node/index.ts';
import { memoryDirectory } from '../node/testing/temporary-directory.ts';
import { LsmLevel } from './lsm-level.ts';

type Level = LsmLevel<Buffer, Buffer>;

const byte = (number: number): Buffer => Buffer.of(number);
const numbersOf = async (db: Level): Promise<string> => Buffer.concat(await db.keys().all()).join('');

/** A database with the keys 1 to 5, each of which is its own value. */
async function openLevel(options: object = {}): Promise<Level> {
  const directory = await memoryDirectory();
  const encodings = { keyEncoding: 'buffer', valueEncoding: 'buffer' };
  const db: Level = new LsmLevel(directory.path, { ...encodings, durability: 'none', jobs: inlineJobs, ...options });
  onTestFinished(async () => {
    await db.close();
    await directory[Symbol.asyncDispose]();
  });
  await db.batch([1, 2, 3, 4, 5].map((number) => ({ type: 'put', key: byte(number), value: byte(number) })));
  return db;
}

describe('a buffer may be reused as soon as the call returns', () => {
  it('passed to a chained batch', async () => {
    const db = await openLevel();
    const [buffer, batch] = [byte(0), db.batch()];
    for (const number of [6, 7]) batch.put(buffer.fill(number), buffer);
    for (const number of [1, 2]) batch.del(buffer.fill(number));
    buffer.fill(9);
    await batch.write();
    expect([await numbersOf(db), Buffer.concat(await db.values().all()).join('')]).toEqual(['34567', '34567']);
  });

  const calls: Record<string, (db: Level, key: Buffer) => Promise<unknown>> = {
    get: (db, key) => db.get(key),
    getMany: (db, key) => db.getMany([key]),
    hasMany: (db, key) => db.hasMany([key]),
    put: (db, key) => db.put(key, key),
    del: (db, key) => db.del(key),
    batch: (db, key) => db.batch([{ type: 'del', key }]),
    clear: (db, key) => db.clear({ lt: key }),
    'clear with a limit': (db, key) => db.clear({ lt: key, limit: 4 }),
    iterator: (db, key) => db.iterator({ gte: key }).all(),
    'keys with a signal': (db, key) => db.keys({ gt: key, signal: new AbortController().signal }).all(),
    values: (db, key) => db.values({ lte: key, reverse: true, signal: new AbortController().signal }).all(),
  };
  it.each(Object.entries(calls))('passed to %s', async (_name, call) => {
    const outcomeWith = async (later: number): Promise<unknown> => {
      const [db, key] = [await openLevel(), byte(3)];
      const result = call(db, key);
      key.fill(later);
      return [await result, await db.iterator().all()];
    };
    expect(await outcomeWith(9)).toEqual(await outcomeWith(3));
  });

  it('passed to an iterator that is read later', async () => {
    const [db, key] = [await openLevel(), byte(3)];
    const iterator = db.keys({ gte: key });
    key.fill(5);
    expect(await iterator.next()).toEqual(byte(3));
  });
});

describe('a loop of awaited calls yields to the event loop', () => {
  const calls: Record<string, (db: Level) => Promise<unknown>> = {
    get: (db) => db.get(byte(1)),
    'get of a missing key': (db) => db.get(byte(9)),
    'get in a sublevel': (db) => db.sublevel('other').get('key'),
    getMany: (db) => db.getMany([byte(1)]),
    has: (db) => db.has(byte(1)),
    hasMany: (db) => db.hasMany([byte(1)]),
    'an empty iterator': (db) => db.keys({ gt: byte(9) }).all(),
    approximateSize: (db) => db.approximateSize(byte(1), byte(9)),
    put: (db) => db.put(byte(1), byte(1)),
    'clear of nothing with a limit': (db) => db.clear({ gt: byte(9), limit: 1 }),
  };
  it.each(Object.entries(calls))('%s', async (_name, call) => {
    const db = await openLevel();
    let hasTurned = false;
    setImmediate(() => (hasTurned = true));
    for (let count = 0; count < 1100; count++) if (!hasTurned) await call(db);
    expect(hasTurned).toBe(true);
  });

  it('also under fake timers', async () => {
    const db = await openLevel();
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    for (let count = 0; count < 2200; count++) await db.get(byte(1));
    expect(await numbersOf(db)).toBe('12345');
  });

  it('a read that yields still returns the state at the time of its call', async () => {
    const db = await openLevel();
    const reads = Array.from({ length: 2000 }, () => db.has(byte(1)));
    await db.del(byte(1));
    expect(await Promise.all(reads)).not.toContain(false);
  });
});

describe('close waits for', () => {
  const calls: Record<string, [(db: Level) => Promise<unknown>, string]> = {
    'clear with a limit': [(db) => db.clear({ limit: 2 }), '345'],
    'clear with a snapshot': [(db) => db.clear({ snapshot: db.snapshot() }), ''],
    compactRange: [(db) => db.compactRange(byte(0), byte(9)), '12345'],
    'a chained batch': [(db) => db.batch().del(byte(1)).write(), '2345'],
    'reads that wait for a turn': [(db) => Promise.all(Array.from({ length: 2000 }, () => db.get(byte(1)))), '12345'],
  };
  it.each(Object.entries(calls))('%s', async (_name, [call, left]) => {
    const db = await openLevel();
    const ends: string[] = [];
    await Promise.all([call(db).then(() => ends.push('call')), db.close().then(() => ends.push('close'))]);
    await db.open();
    expect([ends, await numbersOf(db)]).toEqual([['call', 'close'], left]);
  });
});

it.each(['', 'a\0b', undefined, null, 7, {}])('the location %j is refused, and nothing is created', async (given) => {
  const [location, before] = [given as string, readdirSync('.')];
  expect(() => new LsmLevel(location)).toThrow(expect.objectContaining({ code: 'LEVEL_INVALID_ARGUMENT' }) as Error);
  await expect(openStorage(location)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  await expect(repairStorage(location)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
  expect(() => readLog(location)).toThrow(expect.objectContaining({ code: 'INVALID_ARGUMENT' }) as Error);
  expect(readdirSync('.')).toEqual(before);
});

it('LsmLevel takes the options of classic-level, and refuses a misspelt one', async () => {
  const db = await openLevel({ cacheSize: 1, writeBufferSize: 1, multithreading: false });
  await db.close();
  const cause = { code: 'LEVEL_INVALID_ARGUMENT', message: expect.stringContaining('spelt readOnly') as string };
  await expect(db.open({ readonly: true } as object)).rejects.toMatchObject({ cause });
});

it('open passes unknown options to a postopen hook', async () => {
  const db = await openLevel();
  await db.close();
  const hook = vi.fn(async () => undefined);
  db.hooks.postopen.add(hook);
  await db.open({ userland: 1 } as object);
  expect(hook).toHaveBeenCalledWith(expect.objectContaining({ userland: 1 }));
});

it('clear refuses a bound that Level does not know, and deletes nothing', async () => {
  const db = await openLevel({});
  await expect(db.clear({ gte: byte(1), end: byte(2) } as object)).rejects.toThrow('clear has no option end');
  await expect(db.sublevel('s').clear({ prefix: 'a' } as object)).rejects.toThrow('clear has no option prefix');
  expect(await numbersOf(db)).toBe('12345');
});
