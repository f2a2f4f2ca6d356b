import { setImmediate } from 'node:timers/promises';
import type { Codec } from '@kv/lsm-storage/core';
import { decodeFrame, encodeFrame, encodeRecordMeta, type Message } from '@kv/wire';
import { maxPageRawBytes, type PageRecord } from '@kv/wire/internal';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Handshake } from '../../cluster/calls/handshake.ts';
import { askAsClient } from '../../testing/test-client.ts';
import { TestCluster, type TestClusterSettings } from '../../testing/test-cluster.ts';
import type { TestMember } from '../../testing/test-member.ts';

const keyspace = 'restoring.1.00000000';
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Compresses a run of one byte into that byte and its count. */
const codec: Codec = {
  id: 1,
  compress: (bytes) =>
    new Set(bytes).size === 1 && bytes.length < 256 ? Uint8Array.of(bytes[0]!, bytes.length) : bytes,
  decompress(bytes, into) {
    if (bytes.length !== 2) throw new Error('corrupt');
    into.fill(bytes[0]!);
    return bytes[1]!;
  },
};

function packed(key: string, more: Partial<PageRecord> = {}): PageRecord {
  return { key: bytesOf(key), contentType: 'text/plain', codec: 1, rawLength: 3, value: Uint8Array.of(97, 3), ...more };
}

/** The hash tag puts these records into one partition. */
const records = ['{a}1', '{a}2', '{a}3'].map((key) => packed(key));

async function startCluster(settings: Partial<TestClusterSettings> = {}, more = {}) {
  const keyspaces = [{ name: keyspace, replicas: 3, sloppy: false, ...more }];
  const cluster = await TestCluster.start({ turn: () => setImmediate(), codec, keyspaces, ...settings });
  await cluster.elapse(1000);
  const [first, second, third] = cluster.members as [TestMember, TestMember, TestMember];
  const sent: string[] = [];
  cluster.tap(
    ({ type }) =>
      void (/^(member-page|replica-write-many|(replica|hint|relayed)-write)$/.test(type) && sent.push(type)),
  );
  const send = async (page: readonly PageRecord[], keyspaceId = 2): Promise<Message> => {
    const version = { ms: cluster.time.wallMs(), counter: 0, actor: 'a'.repeat(32) };
    const message = { type: 'restore-page', version, records: page } as const;
    return (await askAsClient(cluster, first, message, { keyspaceId })).message;
  };
  const get = (key: string, at = first) => cluster.get(at, key, { keyspace });
  return { cluster, first, second, third, sent, send, get };
}

async function ownCluster(...given: Parameters<typeof startCluster>) {
  const started = await startCluster(...given);
  onTestFinished(() => started.cluster.close());
  return started;
}

const applied = { type: 'write-reply', outcome: 'applied' };
const found = { outcome: 'found', value: bytesOf('aaa'), contentType: 'text/plain' };

describe('a page of restored records', () => {
  let shared: Awaited<ReturnType<typeof startCluster>>;
  beforeAll(async () => void (shared = await startCluster({}, { ttlMs: 5000 })));
  afterAll(() => shared.cluster.close());

  it('goes to each owner in one message, and keeps values, content types and deadlines', async () => {
    const { cluster, first, sent, send, get } = shared;
    const deadline = cluster.time.wallMs() + 60_000;
    const before = first.node!.counters.writesApplied;
    const empty = { codec: 0, rawLength: 0, value: bytesOf(''), contentType: 'a/b', deadline };
    sent.length = 0;
    expect(await send([...records, packed('{a}4', empty)])).toMatchObject(applied);
    await cluster.elapse(6000);
    expect(sent).toEqual(['replica-write-many', 'replica-write-many']);
    expect(first.node!.counters.writesApplied - before).toBe(4);
    expect(await get('{a}3')).toMatchObject(found);
    expect(await get('{a}4')).toMatchObject({ value: bytesOf(''), contentType: 'a/b', deadline });
  });

  it('may have keys of several partitions', async () => {
    const keys = [...'bcdefgh'];
    expect(await shared.send(keys.map((key) => packed(key)))).toMatchObject(applied);
    for (const key of keys) expect(await shared.get(key)).toMatchObject(found);
  });

  const large = [...'12345'].map((key) => packed(`z${key}`, { rawLength: maxPageRawBytes / 4 }));
  it.each([
    ['bytes that do not decompress', [packed('z', { value: Uint8Array.of(1) })], 'INVALID_PAGE'],
    ['a wrong length of a compressed value', [packed('z', { rawLength: 4 })], 'INVALID_PAGE'],
    ['a wrong length of a plain value', [packed('z', { codec: 0 })], 'INVALID_PAGE'],
    ['a key twice', [packed('y')], 'INVALID_PAGE'],
    ['too many bytes to decompress', large, 'INVALID_PAGE'],
    ['an unknown codec', [packed('z', { codec: 9 })], 'NOT_SUPPORTED'],
    ['a value that is too large', [packed('z', { rawLength: 2 ** 32 - 1 })], 'VALUE_TOO_LARGE'],
  ])('with %s is refused whole', async (_, bad, code) => {
    expect(await shared.send([packed('y'), ...bad])).toMatchObject({ type: 'error', code });
    expect(await shared.get('y')).toMatchObject({ outcome: 'absent' });
  });

  it('without records is refused', async () => {
    expect(await shared.send([])).toMatchObject({ type: 'error', code: 'INVALID_PAGE' });
  });

  it('is refused in a keyspace that is not being restored', async () => {
    expect(await shared.send(records, 1)).toMatchObject({ type: 'error', code: 'NOT_SUPPORTED' });
  });

  it('waits while a backup pauses writes', async () => {
    const { cluster, first, send } = shared;
    const heldAt = cluster.time.wallMs();
    await first.node!.copies.hold(700);
    expect(await send([packed('held')])).toMatchObject(applied);
    expect(cluster.time.wallMs() - heldAt).toBeGreaterThanOrEqual(700);
  });
});

it.each([{ mode: 'strong' }, { conflict: 'siblings' }])('a keyspace with %o refuses pages', async (settings) => {
  const { send } = await ownCluster({}, settings);
  expect(await send(records)).toMatchObject({ type: 'error', code: 'NOT_SUPPORTED' });
});

it('a keyspace without compression stores the values of a page uncompressed', async () => {
  const { cluster, send } = await ownCluster({}, { compressed: false });
  const values: Uint8Array[] = [];
  cluster.tap(
    (message) => void (message.type === 'replica-write-many' && values.push(message.records[0]!.value.slice())),
  );
  await send([records[0]!, packed('{a}2', { value: Uint8Array.of(98, 3) })]);
  expect(values).toEqual([bytesOf('aaa'), bytesOf('aaa')]);
});

it('a page that would outgrow a frame in a keyspace without compression is split', async () => {
  const expanding: Codec = { ...codec, decompress: (_, into) => into.length };
  const { send } = await ownCluster({ codec: expanding }, { compressed: false });
  const page = [...'1234'].map((key) => packed(`{a}${key}`, { rawLength: maxPageRawBytes / 4 }));
  expect(await send(page)).toMatchObject(applied);
});

it('a page is not acknowledged while only one owner has it', async () => {
  const { second, third, send } = await ownCluster();
  for (const member of [second, third]) member.intercept = () => undefined;
  expect(await send(records)).toMatchObject({ type: 'write-reply', outcome: 'unknown' });
});

it('an owner that misses a page gets its records as hints', async () => {
  const { cluster, third, send } = await ownCluster();
  third.intercept = (frame, from) => {
    if (decodeFrame(frame).message.type !== 'replica-write-many') third.node?.receive(from, frame);
  };
  expect(await send(records)).toMatchObject(applied);
  expect(third.node!.counters.replicaWrites).toBe(0);
  await cluster.elapse(15_000);
  expect(third.node!.counters.replicaWrites).toBe(records.length);
});

it('a page becomes single writes if an owner runs 0.12.0', async () => {
  const { third, sent, send, get } = await ownCluster();
  using _ = vi
    .spyOn(Handshake.prototype, 'knowsRelease')
    .mockImplementation((member, release) => member !== third.id || release <= 12);
  expect(await send(records)).toMatchObject(applied);
  expect(sent.filter((type) => type !== 'member-page')).toEqual(new Array(3).fill('replica-write'));
  expect(await get('{a}2', third)).toMatchObject(found);
});

it('an owner stores the page of a coordinator of 0.12.0', async () => {
  const { cluster, first, second, third, get } = await ownCluster();
  const version = { ms: cluster.time.wallMs(), counter: 0, actor: 'a'.repeat(32) };
  const meta = encodeRecordMeta({ kind: 'value', version, codec: 0, rawLength: 3, contentType: 'text/plain' });
  const { key } = records[0]!;
  const { topology } = second.node!;
  const stored = records.map((record) => ({ key: record.key, meta, value: bytesOf('aaa') }));
  const header = { operationId: 0, epoch: topology.epoch, keyspaceId: 2, deadlineMs: 0, stamp: version };
  const message = { type: 'replica-page', partition: topology.partitionOf(key), key, records: stored } as const;
  for (const { node } of [second, third]) node!.receive(first.id, encodeFrame(header, message));
  await cluster.elapse(100);
  expect(await get('{a}3', second)).toMatchObject(found);
});

it('the records of a page cross the link to another data centre once', async () => {
  const dataCentres = ['here', 'there', 'there'];
  const { cluster, sent, send } = await ownCluster({ dataCentres }, { replicas: { here: 1, there: 2 } });
  expect(await send(records)).toMatchObject(applied);
  await cluster.elapse(100);
  expect(new Set(sent)).toEqual(new Set(['relayed-write']));
});
