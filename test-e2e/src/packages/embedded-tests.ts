/** Tests of an application that uses `@kv/embedded`, as text, for the test runners that the workspace itself does not use. */

/** CommonJS for Jest. The values fill a memtable, so the store in the folder needs its worker threads. */
export const embeddedJestTest = `
const { mkdtempSync } = require('node:fs');
const { KvClient, KvError } = require('@kv/client-sdk');
const { openKv } = require('@kv/embedded');

afterEach(() => jest.useRealTimers());

test.each([{}, { nodes: 3 }, { data: mkdtempSync('store-'), memoryBudget: 16 }])('%j', async (options) => {
  jest.useFakeTimers();
  const kv = await openKv({ ...options, timeoutMs: 30_000 });
  expect(kv).toBeInstanceOf(KvClient);
  const keyspace = kv.keyspace('default');
  await keyspace.set('session', { roles: ['admin'] }, { ttlMs: 3_600_000 });
  for (let n = 0; n < 8; n++) await keyspace.set('file:' + n, require('node:crypto').randomBytes(400_000));
  await kv.node(1).stop();
  await kv.node(1).start();
  expect(await keyspace.get('session')).toStrictEqual({ roles: ['admin'] });
  expect(await keyspace.get('file:0')).toHaveLength(400_000);
  jest.advanceTimersByTime(7_200_000);
  expect(await keyspace.get('session')).toBeUndefined();
  await expect(keyspace.get('')).rejects.toThrow(KvError);
  await kv.close();
}, 60_000);
`;

/** `serve` loads Hono, which needs the class `Request`. jsdom lacks that class. */
export const serveJestTest = `/** @jest-environment node */
const { mkdtempSync } = require('node:fs');
const { connect } = require('@kv/client-sdk');
const { openKv } = require('@kv/embedded');

test('serve', async () => {
  const kv = await openKv({ data: mkdtempSync('store-') });
  const { url } = await kv.serve({ port: 0 });
  await kv.keyspace().set('key', 1);
  const client = await connect(url);
  expect(await client.keyspace('default').get('key')).toBe(1);
  await client.close();
  await kv.close();
}, 60_000);
`;

/** An ES module for `node --test`. */
export const embeddedNodeTest = `
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openKv } from '@kv/embedded';

test('a key expires', async ({ mock }) => {
  mock.timers.enable();
  const kv = await openKv();
  const keyspace = kv.keyspace('default');
  await keyspace.set('session', 'ada', { ttlMs: 3_600_000 });
  assert.equal(await keyspace.get('session'), 'ada');
  mock.timers.tick(3_600_000);
  assert.equal(await keyspace.get('session'), undefined);
  await kv.close();
});
`;
