import { changeIdAt } from '@kv/wire/internal';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { problemOf, type RawRequest, type RawResponse, send } from '../../../testing/raw-http.ts';
import { TestCluster } from '../../../testing/test-cluster.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ keyspaces: [{ id: 2, name: 'strong', replicas: 3, mode: 'strong' }] });
});
afterAll(() => cluster.close());

const keys = '/v1/keyspaces/strong/keys';

/** Sends a request to the node with this index, 0 to 2. */
function to(node: number, path: string, options: Omit<RawRequest, 'port' | 'path'> = {}): Promise<RawResponse> {
  return send({ port: cluster.ports[node] ?? 0, path, ...options });
}

function put(node: number, key: string, body: string, headers: Record<string, string> = {}): Promise<RawResponse> {
  return to(node, `${keys}/${key}`, { method: 'PUT', body, headers });
}

const etagOf = ({ headers }: RawResponse): string => String(headers.etag);

describe('an increment in a strong keyspace over HTTP', () => {
  const add = (node: number, query = '', headers: Record<string, string> = {}): Promise<RawResponse> =>
    to(node, `${keys}/visits/increment${query}`, { method: 'POST', headers });

  it('works through any node, and adds only once per idempotency key', async () => {
    const idempotent = { 'idempotency-key': changeIdAt(Date.now(), '0123456789abcdef012') };
    const sums = [
      await add(0),
      await add(1, '?by=-2.5'),
      await add(2, '?by=4', idempotent),
      await add(0, '', idempotent),
    ];
    expect(sums.map(({ status, body }) => [status, body.toString()])).toEqual([
      [200, '1'],
      [200, '-1.5'],
      [200, '2.5'],
      [200, '2.5'],
    ]);
    const got = await to(1, `${keys}/visits`);
    expect([got.body.toString(), got.headers['content-type'], etagOf(got)]).toEqual([
      '2.5',
      'application/json',
      etagOf(sums[2]!),
    ]);
  });

  it('returns the original sum to a retry, not a later sum', async () => {
    const idempotent = { 'idempotency-key': changeIdAt(Date.now(), 'fedcba9876543210fed') };
    const first = await add(0, '', idempotent);
    await add(1);
    expect((await add(2, '', idempotent)).body.toString()).toBe(first.body.toString());
  });

  it('sets the time to live only when it creates the key', async () => {
    const deadlineAfter = async (ttl: string): Promise<number> => {
      await to(0, `${keys}/window/increment?ttl=${ttl}`, { method: 'POST' });
      return Date.parse(String((await to(1, `${keys}/window`)).headers['kv-deadline']));
    };
    const deadline = await deadlineAfter('1h');
    expect(Math.round((deadline - Date.now()) / 600_000)).toBe(6);
    expect(await deadlineAfter('2d')).toBe(deadline);
    expect(problemOf(await add(0, '?ttl=soon'))['code']).toBe('INVALID_TTL');
  });

  it('obeys min and max', async () => {
    const stock = (query: string) => to(0, `${keys}/stock/increment?${query}`, { method: 'POST' });
    expect((await stock('by=2&max=2')).status).toBe(200);
    for (const query of ['by=-3&min=0', 'max=2']) {
      expect(problemOf(await stock(query))).toMatchObject({ status: 412, code: 'CONDITION_FAILED' });
    }
    for (const query of ['min=none', 'min=-9007199254740993', `max=${'9'.repeat(40)}`]) {
      expect(problemOf(await stock(query))['code']).toBe('INVALID_PARAMETER');
    }
    expect(String((await stock('by=-2&min=0')).body)).toBe('0');
  });

  it.each([
    ['"Ada"', '', {}, 'the value of the key is not a number'],
    ['5', 'by=-6&min=0', {}, 'the sum would be below min=0'],
    ['5', 'max=5', {}, 'the sum would be above max=5'],
    [undefined, 'max=0', {}, 'the sum would be above max=0'],
    ['9007199254740991', '', {}, 'the sum would not be exact'],
    ['5', 'max=5', { 'if-none-match': '*' }, 'the key has the version'],
  ])('names the cause if an increment of %s with ?%s and %j fails', async (value, query, headers, cause) => {
    await (value === undefined ? to(0, `${keys}/cause`, { method: 'DELETE' }) : put(0, 'cause', value));
    for (const node of [0, 1, 2]) {
      const answer = await to(node, `${keys}/cause/increment?${query}`, { method: 'POST', headers });
      expect(answer.status).toBe(412);
      expect(problemOf(answer)['detail']).toContain(cause);
    }
  });

  it.each(['PUT', 'DELETE', 'POST'])('refuses a %s whose If-Match is empty', async (method) => {
    await put(0, 'guarded', '1');
    const path = `${keys}/guarded${method === 'POST' ? '/increment' : ''}`;
    expect(problemOf(await to(0, path, { method, headers: { 'if-match': '' } }))['code']).toBe('INVALID_CONDITION');
    expect(String((await to(0, `${keys}/guarded`)).body)).toBe('1');
  });

  it('fails with 412 if If-Match or If-None-Match does not hold', async () => {
    const known = etagOf(await add(0));
    expect((await add(1, '', { 'if-match': known })).status).toBe(200);
    for (const headers of [{ 'if-match': known }, { 'if-none-match': '*' }]) {
      expect(problemOf(await add(2, '', headers))).toMatchObject({ status: 412, code: 'CONDITION_FAILED' });
    }
  });

  it('rejects a value that is not a number, invalid parameters, an eventual keyspace and GET', async () => {
    await put(0, 'name', 'Ada');
    const codes = [
      await to(0, `${keys}/name/increment`, { method: 'POST' }),
      await add(0, '?by=two'),
      await add(0, '', { 'idempotency-key': 'mine' }),
      await to(0, '/v1/keyspaces/default/keys/visits/increment', { method: 'POST' }),
      await to(0, `${keys}/visits/increment`),
    ].map((response) => problemOf(response)['code']);
    expect(codes).toEqual([
      'CONDITION_FAILED',
      'INVALID_PARAMETER',
      'INVALID_PARAMETER',
      'NOT_SUPPORTED',
      'INVALID_ENCODING',
    ]);
  });
});

describe('a key of a strong keyspace over HTTP', () => {
  it('returns the last written value, and each write has a higher version', async () => {
    const first = await put(0, 'key', 'first', { 'content-type': 'text/plain' });
    expect([first.status, first.headers['kv-outcome']]).toEqual([204, 'applied']);
    expect(`"${String(first.headers['kv-version'])}"`).toBe(etagOf(first));
    const second = await put(1, 'key', 'second', { 'content-type': 'text/plain' });
    expect(etagOf(second) > etagOf(first)).toBe(true);
    for (const node of [0, 1, 2]) {
      const got = await to(node, `${keys}/key`);
      expect([got.status, got.body.toString(), etagOf(got)]).toEqual([200, 'second', etagOf(second)]);
      expect(got.headers['content-type']).toBe('text/plain');
      const cached = await to(node, `${keys}/key`, { headers: { 'if-none-match': etagOf(second) } });
      expect(cached.status).toBe(304);
    }
    const deleted = await to(2, `${keys}/key`, { method: 'DELETE' });
    expect([deleted.status, deleted.headers.etag]).toEqual([204, undefined]);
    const gone = await to(0, `${keys}/key`);
    expect(gone.status).toBe(404);
    expect(gone.headers['kv-version']).toBe(deleted.headers['kv-version']);
  });

  it('has a receipt with the answer of each owner', async () => {
    const changed = await put(0, 'receipt', 'x');
    const receipt = JSON.parse(String(changed.headers['kv-receipt'])) as Record<string, unknown>;
    expect(receipt).toMatchObject({ mode: 'strict', epoch: 1, needed: 2, got: 2 });
    const replicas = receipt['replicas'] as { name: string; answer: string; version?: string }[];
    expect(replicas.map(({ name }) => name).sort()).toEqual(['node-1', 'node-2', 'node-3']);
    const holders = replicas.filter(({ answer }) => answer === 'applied');
    expect(holders.length).toBeGreaterThanOrEqual(2);
    expect(new Set(holders.map(({ version }) => version))).toEqual(new Set([changed.headers['kv-version']]));
    const got = JSON.parse(String((await to(1, `${keys}/receipt`)).headers['kv-receipt'])) as Record<string, unknown>;
    expect(got).toMatchObject({ needed: 2, got: 2 });
  });

  it('supports compare-and-set with If-Match, and create-only with If-None-Match', async () => {
    const created = await put(0, 'cas', 'one', { 'if-none-match': '*' });
    expect(created.status).toBe(204);
    const again = await put(1, 'cas', 'other', { 'if-none-match': '*' });
    expect(problemOf(again)).toMatchObject({ status: 412, code: 'CONDITION_FAILED', outcome: 'conflict' });
    expect(problemOf(again)).toMatchObject({ current: created.headers['kv-version'], receipt: { needed: 2 } });
    expect([etagOf(again), again.headers['kv-outcome']]).toEqual([etagOf(created), 'conflict']);
    const set = await put(2, 'cas', 'two', { 'if-match': etagOf(created) });
    expect(set.status).toBe(204);
    const stale = await put(0, 'cas', 'three', { 'if-match': etagOf(created) });
    expect(problemOf(stale)).toMatchObject({ status: 412, current: set.headers['kv-version'] });
    const kept = await to(1, `${keys}/cas`, { method: 'DELETE', headers: { 'if-match': etagOf(created) } });
    expect(kept.status).toBe(412);
    expect((await to(2, `${keys}/cas`)).body.toString()).toBe('two');
    const removed = await to(1, `${keys}/cas`, { method: 'DELETE', headers: { 'if-match': etagOf(set) } });
    expect(removed.status).toBe(204);
    const absent = await put(0, 'cas', 'four', { 'if-match': etagOf(set) });
    expect(problemOf(absent)).not.toHaveProperty('current');
    expect([absent.status, absent.headers.etag]).toEqual([412, undefined]);
  });

  it.each([
    [{ 'if-match': '*' }, 204, 200],
    [{ 'if-match': '"other" , ETAG' }, 204, 200],
    [{ 'if-match': 'W/ETAG' }, 204, 200],
    [{ 'if-match': 'W/"other", W/ETAG' }, 204, 200],
    [{ 'if-match': 'W/"other"' }, 412, 412],
    [{ 'if-match': '"other"' }, 412, 412],
    [{ 'if-none-match': '*' }, 412, 304],
    [{ 'if-none-match': '"other", W/ETAG' }, 412, 304],
    [{ 'if-none-match': '"other"' }, 204, 200],
    [{ 'if-match': 'ETAG', 'if-none-match': '"other"' }, 204, 200],
    [{ 'if-match': 'ETAG', 'if-none-match': '*' }, 412, 304],
    [{ 'if-unmodified-since': 'Sun, 22 Nov 2015 00:00:00 GMT' }, 204, 200],
  ])('with %j is answered %i to a write and %i to a read (RFC 9110 §13)', async (condition, written, read) => {
    const etag = etagOf(await put(0, 'conditional', 'x'));
    const headers = Object.fromEntries(
      Object.entries(condition).map(([name, tags]) => [name, tags.replace('ETAG', etag)]),
    );
    for (const method of ['GET', 'HEAD']) {
      expect((await to(2, `${keys}/conditional`, { method, headers })).status).toBe(read);
    }
    expect((await put(1, 'conditional', 'y', headers)).status).toBe(written);
    expect((await to(2, `${keys}/conditional`)).body.toString()).toBe(written === 204 ? 'y' : 'x');
  });

  it('without a value fails If-Match on a write, and gets 404 on a conditional read', async () => {
    const headers = { 'if-match': '*' };
    expect((await put(0, 'nothing', 'x', headers)).status).toBe(412);
    expect((await to(0, `${keys}/nothing`, { headers })).status).toBe(404);
    expect((await put(0, 'nothing', 'x', { 'if-none-match': '"a", "b"' })).status).toBe(204);
  });

  it.each([
    ['if-match', 'x'],
    ['if-match', ''],
    ['if-match', '"a" b'],
    ['if-none-match', '018bcfe568000000-00000000000000000000000000000001'],
  ])('rejects the malformed condition %s: %s', async (header, value) => {
    const response = await put(0, 'untouched', 'x', { [header]: value });
    expect(problemOf(response)).toMatchObject({ status: 400, code: 'INVALID_CONDITION' });
    expect((await to(0, `${keys}/untouched`)).status).toBe(404);
  });

  it.each([
    ['PUT', 'w=3'],
    ['PUT', 'level=one'],
    ['DELETE', 'w=1'],
    ['GET', 'r=1'],
    ['GET', 'level=all'],
    ['PUT', 'sloppy=true'],
  ])('rejects %s with %s, and names the parameter', async (method, parameter) => {
    const response = await to(0, `${keys}/untouched?${parameter}`, { method, ...(method === 'PUT' && { body: 'x' }) });
    expect(problemOf(response)).toMatchObject({ status: 400, code: 'NOT_SUPPORTED' });
    expect(response.body.toString()).toContain(parameter.split('=')[0]);
  });

  it('is unavailable without a majority, and says that nothing was changed', async () => {
    await put(0, 'minority', 'before');
    await cluster.stopNode(1);
    await cluster.stopNode(2);
    const read = await to(0, `${keys}/minority`);
    expect(problemOf(read)).toMatchObject({ status: 503, code: 'TOO_FEW_REPLICAS' });
    const write = await put(0, 'minority', 'after');
    expect(problemOf(write)).toMatchObject({
      status: 503,
      code: 'TOO_FEW_REPLICAS',
      outcome: 'unavailable',
      needed: 2,
    });
    expect(String(problemOf(write)['detail'])).toMatch(/nothing was changed/);
    await Promise.all([cluster.startNode(1), cluster.startNode(2)]);
    expect((await to(1, `${keys}/minority`)).body.toString()).toBe('before');
  });
});
