import * as sdk from '@kv/client-sdk';
import { createKeyv, KeyvKv } from '@kv/client-sdk/keyv';
import kvDriver from '@kv/client-sdk/unstorage';
import { openKv } from '@kv/embedded';
import { Keyv } from 'keyv';
import { expect, it } from 'vitest';
import { z } from 'zod';
import { type Call, methodCalls, readFirst, tryWrongArguments } from './wrong-arguments.ts';

const ignore = () => undefined;
const { signal } = new AbortController();
const timed = { timeoutMs: 60_000, signal };
const pem = '-----BEGIN ';
/** These clients make no call, so they never connect. */
const target = {
  nodes: ['127.0.0.1:7400'],
  timeoutMs: 1000,
  token: 'kv_12345678_secret',
  tls: { ca: pem, certificate: pem, key: pem },
  tracer: { startSpan: ignore },
};
const ports: sdk.ClientPorts = {
  clock: { wallMs: () => 0, monotonicMs: () => 0 },
  timers: { set: () => ({ cancel: ignore }) },
  random: { next: () => 0, bytes: (count) => new Uint8Array(count) },
  transport: { open: () => ({ send: ignore, close: ignore }) },
};

function throwFailure(outcomes: sdk.Outcome<unknown>[]): void {
  for (const outcome of outcomes) if (outcome?.ok === false) throw outcome.error;
}

it('each call of the client accepts an argument of another type, or throws a KvError', {
  tags: 'thorough',
}, async () => {
  await using kv = await openKv({ nodes: 2, timeoutMs: 60_000 });
  await kv.keyspaces.create('strong', { mode: 'strong', changesKeptMs: 3_600_000 });
  await kv.keyspaces.create('siblings', { conflict: 'siblings' });
  const eventual = kv.keyspace('default');
  const strong = kv.keyspace('strong');
  const siblings = kv.keyspace('siblings');
  const dropNew = ({ name }: sdk.KeyspaceInfo) => kv.keyspaces.drop(name, { confirm: name });
  const calls: Record<string, Call> = {
    ...methodCalls(
      '',
      () => sdk,
      { createClient: [target], createClientWith: [ports, 'kv://127.0.0.1'] },
      (client: sdk.KvClient) => client.close(),
    ),
    fromEnv: [
      (environment = {} as never) => sdk.fromEnv(environment),
      { KV_URL: 'kv://127.0.0.1', KV_TOKEN: target.token },
    ],
    KeyvKv: [(keyspace) => new KeyvKv(keyspace).get('key'), eventual],
    createKeyv: [createKeyv, Keyv, eventual, {}],
    kvDriver: [
      (options) => kvDriver(options).setItem?.('key', 'value', {}),
      { keyspace: eventual, prefix: 'cache', ttl: 60 },
    ],
    ...methodCalls('kv.', () => sdk.createClient('kv://127.0.0.1'), {
      close: [{ timeoutMs: 1 }],
      observe: [{ call: ignore, nodeLost: ignore, nodeFound: ignore }],
    }),
    ...methodCalls(
      'kv.',
      () => kv,
      { keyspace: ['default', { schema: z.unknown(), resolve: ignore, bigint: false, raw: false }] },
      (keyspace: sdk.Keyspace) => keyspace.set('key', 1).then(() => keyspace.get('key')),
    ),
    ...methodCalls('eventual.', () => eventual, {
      set: ['key', 1, { ...timed, w: 1, sloppy: false, ttlMs: 0, contentType: 'application/json' }],
      'set until': ['key', 1, { level: 'one', expiresAt: 2 ** 45 }],
      get: ['key', { ...timed, r: 1, sloppy: false }],
      getEntry: ['key', { level: 'one' }],
      has: ['key', {}],
      touch: ['key', { ttlMs: 0 }],
      delete: ['other', {}],
      setMany: [[['key', 1]], {}],
      deleteMany: [['other'], {}],
      scanPage: [
        {
          prefix: '{a}',
          range: { gt: 'a' },
          order: 'ascending',
          values: true,
          limit: 1,
          cursor: undefined,
          onUnreadable: ignore,
        },
      ],
    }),
    ...methodCalls('siblings.', () => siblings, { set: ['key', 1, { context: undefined }], getSiblings: ['key', {}] }),
    ...methodCalls('strong.', () => strong, {
      set: ['key', 1, { ifAbsent: false }],
      delete: ['absent', { ifMatch: undefined, ifAbsent: true }],
      update: ['key', () => 1, timed],
      increment: ['count', 1, { ttlMs: 0, min: 0, max: 1000 }],
    }),
    ...methodCalls(
      'strong.',
      () => strong,
      {
        getMany: [['key'], { values: true }],
        'getMany atomic': [['key'], { atomic: true }],
        batch: [[{ type: 'set', key: 'key', value: 1 }], {}],
      },
      throwFailure,
    ),
    ...methodCalls(
      'strong.',
      () => strong,
      {
        scan: [{ limit: 1, pageSize: 1 }],
        watch: ['key', { signal, onUnreadable: ignore }],
        changes: [{ prefix: 'key', cursor: undefined, signal, onCursor: ignore, onUnreadable: ignore }],
      },
      readFirst,
    ),
    ...methodCalls(
      'strong.',
      () => strong,
      { lock: ['lock', { ...timed, ttlMs: 60_000, holder: 'me' }], tryLock: ['lock', {}] },
      (lock: sdk.Lock) => lock.release(),
    ),
    ...methodCalls(
      'atomic.',
      () => strong.atomic(),
      {
        check: ['absent', undefined],
        set: ['key', 1, { ttlMs: 0, contentType: 'application/json' }],
        delete: ['key'],
        increment: ['count', 1, { min: 0 }],
      },
      (change: sdk.AtomicChange) => change.commit(),
    ),
    ...methodCalls('atomic.', () => strong.atomic().delete('key'), { commit: [timed] }),
    ...methodCalls('keyspaces.', () => kv.keyspaces, {
      list: [timed],
      ensure: ['default', { ttlMs: 0 }, {}],
      alter: ['default', { ttlMs: 0 }, {}],
    }),
    ...methodCalls(
      'keyspaces.',
      () => kv.keyspaces,
      {
        create: [
          'new',
          {
            replicas: 1,
            mode: 'eventual',
            conflict: 'last-write-wins',
            readLevel: 'one',
            writeLevel: 'one',
            compressed: true,
            sloppy: false,
            ttlMs: 1000,
            changesKeptMs: 3_600_000,
          },
          timed,
        ],
      },
      dropNew,
    ),
    ...methodCalls(
      'keyspaces.',
      () => kv.keyspaces,
      { rename: ['siblings', 'renamed', { replace: false }] },
      ({ name }: sdk.KeyspaceInfo) => kv.keyspaces.rename(name, 'siblings'),
    ),
    ...methodCalls(
      'keyspaces.',
      () => kv.keyspaces,
      { drop: ['siblings', { confirm: 'siblings' }] },
      () => kv.keyspaces.create('siblings'),
    ),
  };
  const { faults, accepted } = await tryWrongArguments(calls, ['KvError']);
  expect.soft(faults).toEqual([]);
  await expect(accepted).toMatchFileSnapshot('../../testdata/accepted-arguments/client.txt');
});

it('null means the default for a cursor and for the limit of a scan, and so does an empty cursor', async () => {
  await using kv = await openKv({ timeoutMs: 60_000 });
  await kv.keyspaces.create('notes', { changesKeptMs: 3_600_000 });
  const notes = kv.keyspace('notes');
  await notes.set('key', 1);
  const missing = null as never;
  expect(await notes.scanPage({ cursor: missing })).toEqual(await notes.scanPage());
  expect(await readFirst(notes.scan({ limit: missing }))).toMatchObject({ key: 'key' });
  for (const cursor of [missing, ''])
    expect(await readFirst(notes.changes({ cursor }))).toMatchObject({ type: 'set', key: 'key' });
});
