import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { problemOf, type RawResponse, send } from '../../../testing/raw-http.ts';
import { withStoppedClock } from '../../../testing/stopped-clock.ts';
import { TestCluster } from '../../../testing/test-cluster.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start();
  await send({ port: port(0), path: '/v1/keyspaces/strong', method: 'PUT', body: '{"mode":"strong"}' });
});
afterAll(() => cluster.close());

const port = (node: number): number => cluster.ports[node] ?? 0;

function post(body: string, { keyspace = 'default', query = '', headers = {} } = {}): Promise<RawResponse> {
  return send({ port: port(0), path: `/v1/keyspaces/${keyspace}/batch${query}`, method: 'POST', body, headers });
}

interface Outcome {
  readonly type: string;
  readonly key: string;
  readonly status: number;
  readonly version?: string;
  readonly receipt?: { readonly needed: number };
  readonly problem?: { readonly code: string };
}

async function batch(operations: readonly object[], options: { keyspace?: string } = {}): Promise<Outcome[]> {
  const response = await post(JSON.stringify({ operations }), options);
  expect([response.status, response.headers['content-type']]).toEqual([200, 'application/json']);
  return (JSON.parse(response.body.toString()) as { results: Outcome[] }).results;
}

describe('a batch over HTTP', () => {
  it('returns the results in request order, each as a single request would return it', async () => {
    const binary = Buffer.from([0xff, 0]);
    const written = await batch([
      { type: 'put', key: 'a/b', value: { json: { n: [1, null] } }, ttl: '1h', w: 3 },
      { type: 'put', key: '\0', value: { text: 'é' } },
      { type: 'put', key: '..', value: { base64: binary.toString('base64') }, contentType: 'image/png', level: 'all' },
      { type: 'put', key: binary.toString('base64url'), encoding: 'base64url', value: { text: '' } },
      { type: 'put', key: 'x'.repeat(4096), value: { text: 'long' } },
      { type: 'delete', key: '%' },
    ]);
    expect(written.map(({ status }) => status)).toEqual(Array(6).fill(204));
    expect(written.map(({ receipt }) => receipt?.needed)).toEqual([3, 2, 3, 2, 2, 2]);
    const read = await batch(written.map(({ type: _, key, ...rest }) => ({ type: 'get', key, ...encodingIn(rest) })));
    expect(read).toMatchObject([
      { status: 200, outcome: 'found', contentType: 'application/json', value: { json: { n: [1, null] } } },
      {
        status: 200,
        writtenAt: expect.any(Number) as number,
        contentType: 'text/plain; charset=utf-8',
        value: { text: 'é' },
      },
      { status: 200, contentType: 'image/png', length: 2, value: { base64: binary.toString('base64') } },
      { status: 200, key: binary.toString('base64url'), encoding: 'base64url', value: { text: '' } },
      { status: 200, value: { text: 'long' } },
      { status: 404, problem: { code: 'KEY_NOT_FOUND' } },
    ]);
    expect(read.slice(0, 5).map(({ version }) => version)).toEqual(written.slice(0, 5).map(({ version }) => version));
    expect(read[0]).toHaveProperty('deadline');
    const alone = await send({ port: port(1), path: '/v1/keyspaces/default/keys/a%2Fb' });
    expect(alone.headers).toMatchObject({ etag: `"${read[0]?.version}"`, 'content-type': 'application/json' });
  });

  it('stores JSON exactly as it was sent, like a single PUT', async () => {
    const values = [
      '{"id":1318796827993409899,"price":1.10, "huge":1e400, "huge":-0}',
      '"\\ud800 \\u00e9"',
      `${'['.repeat(20_000)}${']'.repeat(20_000)}`,
    ];
    const puts = values.map((value, n) => `{"type":"put","key":"exact${n}","value": {"json" : ${value} } }`);
    const { status, body } = await post(`{"operations":[${puts.join()}]}`);
    expect([status, body.toString().match(/"status":204/g)]).toEqual([200, Array(3).fill('"status":204')]);
    const stored = values.map((_, n) => send({ port: port(1), path: `/v1/keyspaces/default/keys/exact${n}` }));
    expect((await Promise.all(stored)).map((alone) => alone.body.toString())).toEqual(values);
    const read = await post('{"operations":[{"type":"get","key":"exact0"}]}');
    expect(read.body.toString()).toContain(`"value":{"json":${values[0]}}`);
  });

  it('reports an absent key like a single GET', async () => {
    const [deleted] = await batch([{ type: 'delete', key: 'gone' }]);
    const alone = await send({ port: port(0), path: '/v1/keyspaces/default/keys/gone' });
    expect(alone.headers).toMatchObject({ 'kv-outcome': 'absent', 'kv-version': deleted?.version });
    const [read, never] = await batch([
      { type: 'get', key: 'gone' },
      { type: 'get', key: 'never' },
    ]);
    expect(read).toMatchObject({ status: 404, outcome: 'absent', version: deleted?.version, receipt: { needed: 2 } });
    expect(read?.problem).toEqual(problemOf(alone));
    expect(never).toMatchObject({ status: 404, outcome: 'absent' });
    expect(never).not.toHaveProperty('version');
  });

  it('is not a transaction: an invalid operation does not affect the others', async () => {
    const results = await batch([
      { type: 'put', key: 'one', value: { text: '1' } },
      { type: 'put', key: '', value: { text: 'x' } },
      { type: 'put', key: 'two', value: { text: '2', json: 2 } },
      { type: 'put', key: 'two', value: { base64: '=' } },
      { type: 'put', key: 'two', value: { text: '2' }, ttl: 'soon' },
      { type: 'put', key: 'two', value: { text: '2' }, contentType: 'é' },
      { type: 'put', key: 'two', value: { text: '2' }, w: 7 },
      { type: 'put', key: 'two', value: { text: '2' }, w: 300 },
      { type: 'get', key: 'one', r: 0 },
      { type: 'get', key: 'a=', encoding: 'base64url' },
      { type: 'get', key: 'x'.repeat(4097) },
      { type: 'get', key: 'two' },
      { type: 'put', key: 'three', value: { text: '3' } },
    ]);
    expect(results.map(({ problem }) => problem?.code)).toEqual([
      undefined,
      'KEY_EMPTY',
      'INVALID_VALUE',
      'INVALID_VALUE',
      'INVALID_TTL',
      'INVALID_CONTENT_TYPE',
      'INVALID_QUORUM',
      'INVALID_QUORUM',
      'INVALID_QUORUM',
      'INVALID_ENCODING',
      'KEY_TOO_LONG',
      'KEY_NOT_FOUND',
      undefined,
    ]);
    for (const { status, problem } of results) expect(problem === undefined ? 204 : status).toBe(status);
    expect(await batch([{ type: 'get', key: 'three' }])).toMatchObject([{ status: 200 }]);
  });

  it('works in strong keyspaces, where each operation is a separate change', async () => {
    const options = { keyspace: 'strong' };
    const results = await batch(
      [
        { type: 'put', key: 'a', value: { json: 1 } },
        { type: 'put', key: 'b', value: { json: 1 }, w: 2 },
        { type: 'put', key: 'b', value: { json: 1 }, context: 'AAAA' },
        { type: 'delete', key: 'b', sloppy: true },
      ],
      options,
    );
    expect(results).toMatchObject([
      { status: 204, outcome: 'applied' },
      { status: 400, problem: { code: 'NOT_SUPPORTED' } },
      { status: 400, problem: { code: 'NOT_SUPPORTED' } },
      { status: 400, problem: { code: 'NOT_SUPPORTED' } },
    ]);
    expect(await batch([{ type: 'get', key: 'a' }], options)).toMatchObject([
      { status: 200, version: results[0]?.version, value: { json: 1 } },
    ]);
  });

  it('fails further gets with ANSWER_TOO_LARGE once the values exceed the size limit', async () => {
    const value = { text: 'x'.repeat(700_000) };
    for (const key of ['large1', 'large2']) await batch([{ type: 'put', key, value }]);
    const gets = Array.from({ length: 128 }, (_, n) => ({ type: 'get', key: `large${(n % 2) + 1}` }));
    const results = await batch(gets);
    const codes = results.map(({ status }) => status);
    expect(codes.filter((status) => status === 200).length).toBeLessThanOrEqual(18);
    expect(codes[0]).toBe(200);
    expect(results.at(-1)).toMatchObject({ status: 413, problem: { code: 'ANSWER_TOO_LARGE' } });
  });

  it('does not delete a value whose get did not fit into the answer', async () => {
    const value = { text: 'x'.repeat(700_000) };
    for (const key of ['taken', 'kept']) await batch([{ type: 'put', key, value }]);
    const gets = Array.from({ length: 32 }, () => ({ type: 'get', key: 'taken' }));
    const results = await batch([...gets, { type: 'get', key: 'kept' }, { type: 'delete', key: 'kept' }]);
    expect(results.slice(-2)).toMatchObject([
      { problem: { code: 'ANSWER_TOO_LARGE' } },
      { problem: { code: 'ANSWER_TOO_LARGE', outcome: 'rejected' } },
    ]);
    expect(await batch([{ type: 'get', key: 'kept' }])).toMatchObject([{ status: 200 }]);
  });

  it.each(['default', 'strong'])(
    'runs the operations of one key in order in %s, in either encoding',
    async (keyspace) => {
      const numbers = [1, 2, 3, 4, 5];
      const operations = numbers.flatMap((json) => [
        { type: 'put', key: 'é', value: { json: 0 } },
        { type: 'put', key: 'é', value: { json } },
        { type: 'get', key: Buffer.from('é').toString('base64url'), encoding: 'base64url' },
        { type: 'delete', key: 'é' },
        { type: 'get', key: 'é' },
      ]);
      const gets = (await batch(operations, { keyspace })).filter(({ type }) => type === 'get');
      expect(gets).toMatchObject(numbers.flatMap((json) => [{ value: { json } }, { status: 404 }]));
    },
  );
});

describe('an invalid batch', () => {
  it.each([
    ['MALFORMED_BODY', ''],
    ['MALFORMED_BODY', '{'],
    ['MALFORMED_BODY', '[]'],
    ['MALFORMED_BODY', '{"operations":[{"type":"put","key":"a","value":{"json":01}}]}'],
    ['MALFORMED_BODY', '{"operations":[]}'],
    ['MALFORMED_BODY', '{"operations":[{"type":"get"}]}'],
    ['MALFORMED_BODY', '{"operations":[{"type":"get","key":1}]}'],
    ['MALFORMED_BODY', '{"operations":[{"type":"get","key":"a","w":1}]}'],
    ['MALFORMED_BODY', '{"operations":[{"type":"patch","key":"a"}]}'],
    ['MALFORMED_BODY', JSON.stringify({ operations: Array(129).fill({ type: 'get', key: 'a' }) })],
  ])('%s: %s', async (code, body) => {
    expect(problemOf(await post(body))).toMatchObject({ status: 400, code });
  });

  it.each(['if-match', 'if-none-match'])(
    'is refused with the header %s, which its operations would ignore',
    async (name) => {
      const body = JSON.stringify({ operations: [{ type: 'put', key: 'conditional', value: { text: 'x' } }] });
      const response = await post(body, { keyspace: 'strong', headers: { [name]: '*' } });
      expect(problemOf(response)).toMatchObject({ status: 400, code: 'NOT_SUPPORTED' });
      expect(problemOf(response)['detail']).toContain(name);
      expect((await send({ port: port(0), path: '/v1/keyspaces/strong/keys/conditional' })).status).toBe(404);
    },
  );

  it('is refused as a whole for an oversized body, invalid parameters or an unknown keyspace', async () => {
    const tooLarge = { status: 413, code: 'VALUE_TOO_LARGE', detail: 'the body must not exceed 1048576 bytes' };
    expect(problemOf(await post(' '.repeat(1024 * 1024 + 1)))).toMatchObject(tooLarge);
    const get = '{"operations":[{"type":"get","key":"a"}]}';
    expect(problemOf(await post(get, { query: '?w=1' }))).toMatchObject({ code: 'UNKNOWN_PARAMETER' });
    expect(problemOf(await post(get, { query: '?timeout=0' }))).toMatchObject({ code: 'INVALID_PARAMETER' });
    const unknown = await withStoppedClock(() => post(get, { keyspace: 'none' }));
    expect(problemOf(unknown)).toMatchObject({ status: 404, code: 'UNKNOWN_KEYSPACE' });
  });
});

function encodingIn(result: object): object {
  return 'encoding' in result ? { encoding: result.encoding } : {};
}
