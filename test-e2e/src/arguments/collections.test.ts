import * as collections from '@kv/collections';
import { openKv } from '@kv/embedded';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { type Call, invoke, methodCalls, readFirst, tryWrongArguments } from './wrong-arguments.ts';

const { collection, counters, openDatabase, queue } = collections;
const User = z.object({ name: z.string().optional() });
const ignore = () => undefined;
const page = { order: 'ascending', limit: 1, cursor: undefined };
const [segment, { signal }] = [{ index: 0, count: 1 }, new AbortController()];
const ports: collections.Ports = {
  clock: { wallMs: () => 0, monotonicMs: () => 0 },
  timers: { set: () => ({ cancel: ignore }) },
  random: { next: () => 0, bytes: (count) => new Uint8Array(count) },
};
/** The calls that a transaction has too. */
const shared = {
  users: {
    get: ['a'],
    insert: [{}, { ttlMs: 0 }],
    put: ['a', { name: 'Ada' }, { ttlMs: 0 }],
    patch: ['a', {}, { ttlMs: 0 }],
    delete: ['b'],
  },
  stock: { get: ['a'], add: ['a', 1, { min: 0, max: 1000 }], set: ['a', 1] },
  mail: { enqueue: ['job', { id: 'a', delayMs: 0, replace: false }], get: ['a'], cancel: ['a'] },
};

it('each call of a database accepts an argument of another type, or throws an error with a code', {
  tags: 'thorough',
}, async () => {
  await using kv = await openKv({ timeoutMs: 60_000 });
  await using db = await openDatabase(
    kv,
    'app',
    {
      users: collection(User, { unique: { byName: 'name' } }),
      stock: counters(),
      mail: queue(z.string()),
      idle: queue(z.string()),
    },
    { changesKeptMs: 60_000 },
  );
  const worker = db.idle.work(ignore);
  const calls: Record<string, Call> = {
    ...methodCalls('', () => collections, {
      collection: [
        User,
        {
          indexes: { byName: { by: ['name'], spread: false, stable: false } },
          unique: {},
          ttlMs: 0,
          version: 1,
          migrate: ignore,
        },
      ],
      queue: [User, { backoffMs: [1], leaseMs: 1000, timeoutMs: 1000 }],
      openDatabase: [kv, 'other', { stock: counters() }, { timeoutMs: 1000, onError: ignore, changesKeptMs: 0, ports }],
    }),
    ...methodCalls('db.', () => db, {
      transaction: [ignore, { idempotencyKey: 'key', timeoutMs: 60_000 }],
      dropIndex: ['users', 'gone'],
    }),
    ...methodCalls('users.', () => db.users, { ...shared.users, page: [{ ...page, segment }] }),
    ...methodCalls(
      'users.',
      () => db.users,
      {
        list: [{ order: 'ascending', segment }],
        watch: ['a', { signal }],
        changes: [{ cursor: undefined, segment, start: 'now', signal, onCursor: ignore, onUnreadable: ignore }],
      },
      readFirst,
    ),
    ...methodCalls('index.', () => db.users.byName, { get: ['Ada'], page: [[], { ...page, range: { gt: 'A' } }] }),
    ...methodCalls('index.', () => db.users.byName, { list: [['Ada'], { order: 'ascending', range: {} }] }, readFirst),
    ...methodCalls('stock.', () => db.stock, shared.stock),
    ...methodCalls('mail.', () => db.mail, { ...shared.mail, deadLetters: [page], discard: ['a'] }),
    'mail.retry': [
      (id) =>
        db.mail
          .retry(id)
          .catch((error: collections.CollectionError) => error.code === 'NOT_FOUND' || Promise.reject(error)),
      'a',
    ],
    ...methodCalls(
      'mail.',
      () => db.idle,
      { work: [ignore, { concurrency: 1 }] },
      (started: typeof worker) => started.stop(),
    ),
    ...methodCalls('worker.', () => worker, { stop: [{ abort: false }] }),
    'tx.index.get': [(name) => db.transaction((tx) => tx.users.byName.get(name)), 'Ada'],
  };
  for (const part of ['users', 'stock', 'mail'] as const) {
    for (const [method, args] of Object.entries<unknown[]>(shared[part])) {
      calls[`tx.${part}.${method}`] = [(...given) => db.transaction((tx) => invoke(tx[part], method, given)), ...args];
    }
  }
  const { faults, accepted } = await tryWrongArguments(calls, ['CollectionError', 'KvError']);
  expect.soft(faults).toEqual([]);
  await expect(accepted).toMatchFileSnapshot('../../testdata/accepted-arguments/collections.txt');
});
