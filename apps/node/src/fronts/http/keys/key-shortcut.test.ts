import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Answer } from '../../../base/http-answer.ts';
import { type RawRequest, send } from '../../../testing/raw-http.ts';
import { TestCluster } from '../../../testing/test-cluster.ts';
import { keyShortcut } from './key-shortcut.ts';

let cluster: TestCluster;
const keys = '/v1/keyspaces/default/keys';

beforeAll(async () => {
  cluster = await TestCluster.start();
  await send({ port: cluster.ports[0]!, method: 'PUT', path: `${keys}/stored?w=3&ttl=1h`, body: 'value' });
});
afterAll(() => cluster.close());

/** Returns the answer as text, without the date, latencies and versions, which differ between requests. */
async function answerTo(request: Omit<RawRequest, 'port'>, host: string): Promise<string> {
  const { status, headers, body } = await send({
    ...request,
    port: cluster.ports[0]!,
    headers: { ...request.headers, host },
  });
  const text = JSON.stringify([status, { ...headers, date: undefined }, body.toString()]);
  return text.replaceAll(/latencyMs\\":[\d.]+|[0-9a-f]{16}-[0-9a-f]{32}/g, '');
}

it.each<Omit<RawRequest, 'port'>>([
  { path: `${keys}/stored?r=1` },
  { path: `${keys}/stored?r=1`, headers: { 'if-none-match': '*' } },
  { path: `${keys}/stored?r=1`, headers: { 'if-match': '"other"' } },
  { path: `${keys}/stored?r=1`, headers: { expect: 'magic' } },
  { path: `${keys}/missing?r=1` },
  { path: `${keys}/` },
  { path: `${keys}/a/increment` },
  { path: `${keys}/..?r=1` },
  { path: `${keys}/%ff` },
  { path: `${keys}/a?colour=red` },
  { path: '/v1/keyspaces/unknown/keys/a' },
  { path: `${keys}/written?w=3`, method: 'PUT', body: 'value' },
  { path: `${keys}/written?w=4`, method: 'PUT', body: 'value' },
  { path: `${keys}/written?w=3`, method: 'DELETE' },
])('keyShortcut gives the same answer as the Hono route: %j', async (request) => {
  // An uppercase host bypasses the shortcut.
  expect(await answerTo(request, 'localhost')).toEqual(await answerTo(request, 'LOCALHOST'));
});

it.each([
  [true, 'GET', `${keys}/a?r=1`, { host: '127.0.0.1:7400' }],
  [true, 'PUT', `${keys}/a%2Fb`, { host: 'kv.example.com' }],
  [false, 'GET', `${keys}/a`, { host: 'LOCALHOST' }],
  [false, 'GET', `${keys}/a`, { host: 'a b' }],
  [false, 'GET', `${keys}/a`, { host: 'localhost', traceparent: `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01` }],
  [true, 'GET', `${keys}/a`, { host: 'localhost', traceparent: `00-${'1'.repeat(32)}-${'1'.repeat(16)}-00` }],
  [false, 'GET', `${keys}/a\\b`, { host: 'localhost' }],
  [false, 'GET', keys, { host: 'localhost' }],
  [false, 'HEAD', `${keys}/a`, { host: 'localhost' }],
  [false, 'POST', `${keys}/a/increment`, { host: 'localhost' }],
])('keyShortcut decides whether to handle a request (%s): %s %s %j', (isTaken, method, url, headers) => {
  const wait = (): Promise<Answer> => new Promise(() => undefined);
  const handlers = { GET: wait, PUT: wait, DELETE: wait };
  const shortcut = keyShortcut({ handlers, access: undefined, problemOf: () => expect.unreachable(), hasTracer: true });
  expect(shortcut({ incoming: { method, url, headers } } as never) !== undefined).toBe(isTaken);
});

it('keyShortcut handles a request with a recorded trace if the node has no tracer', () => {
  const wait = (): Promise<Answer> => new Promise(() => undefined);
  const handlers = { GET: wait, PUT: wait, DELETE: wait };
  const shortcut = keyShortcut({
    handlers,
    access: undefined,
    problemOf: () => expect.unreachable(),
    hasTracer: false,
  });
  const headers = { host: 'localhost', traceparent: `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01` };
  expect(shortcut({ incoming: { method: 'GET', url: `${keys}/a`, headers } } as never)).toBeInstanceOf(Promise);
});
