// @module-tag thorough
import type { Caller } from '@kv/cluster-node';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Problem } from '../../base/problem-details.ts';
import { problemOf, RawConnection, type RawResponse, send } from '../../testing/raw-http.ts';
import { eventually, TestCluster } from '../../testing/test-cluster.ts';
import { createHttpApp, type HttpApp } from './app.ts';

const keys = '/v1/keyspaces/strong/keys';

let cluster: TestCluster;
beforeAll(async () => {
  const keyspaces = [{ id: 2, name: 'strong', replicas: 1, mode: 'strong' }] as const;
  cluster = await TestCluster.start({ nodes: 1, keyspaces });
});
afterAll(() => cluster.close());

function ask(method: string, path: string, headers: Record<string, string> = {}, body?: string): Promise<RawResponse> {
  return send({ port: cluster.ports[0] ?? 0, method, path, headers, ...(body !== undefined && { body }) });
}

describe('a request with an Upgrade header that the node ignores', () => {
  const offer = 'Host: x\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAEAAEAA\r\n';

  it.each([
    ['HTTP/2', offer],
    ['WebSocket', 'Host: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n'],
    ['frames of a later version', 'Host: x\r\nConnection: Upgrade\r\nUpgrade: kv/2\r\n'],
    ['frames beside a body', 'Host: x\r\nConnection: Upgrade\r\nUpgrade: kv/1\r\n'],
  ])('is served as HTTP/1.1, with its body, and keeps its connection: %s', async (_, headers) => {
    const connection = new RawConnection(cluster.ports[0] ?? 0);
    await connection.write(`PUT ${keys}/offered HTTP/1.1\r\n${headers}Content-Length: 5\r\n\r\nhel`);
    await connection.write('lo');
    await eventually(() => connection.text.includes('HTTP/1.1 204 '));
    await connection.write(`GET ${keys}/offered HTTP/1.1\r\n${offer}\r\n`);
    await eventually(() => connection.text.endsWith('\r\n\r\nhello'));
    await connection.write(`GET /livez HTTP/1.1\r\nHost: x\r\n\r\n`);
    await eventually(() => connection.text.endsWith('alive\n'));
    connection.socket.destroy();
  });
});

describe('a request with many headers', () => {
  const many = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, n) => [`x-${n}`, '1']));

  it('gets 431 above 128 headers, so that no condition of a write is silently dropped', async () => {
    await ask('PUT', `${keys}/many`, {}, 'first');
    const response = await ask('PUT', `${keys}/many`, { ...many(200), 'if-none-match': '*' }, 'second');
    expect(problemOf(response)).toMatchObject({ status: 431, code: 'HEADER_TOO_LARGE' });
    // Host, Connection, Content-Length and the condition are headers too.
    const fitting = await ask('PUT', `${keys}/many`, { ...many(124), 'if-none-match': '*' }, 'second');
    expect(problemOf(fitting)).toMatchObject({ status: 412 });
    expect(problemOf(await ask('PUT', `${keys}/many`, many(126), 'second'))).toMatchObject({ status: 431 });
    expect((await ask('GET', `${keys}/many`)).body.toString()).toBe('first');
  });
});

describe('the Cache-Control header', () => {
  it('is no-cache for keys, scans and 404 answers', async () => {
    await ask('PUT', `${keys}/cached`, {}, 'x');
    for (const path of [`${keys}/cached`, `${keys}/none`, keys, '/v1/keyspaces/none', '/nothing']) {
      for (const method of ['GET', 'HEAD']) {
        expect((await ask(method, path)).headers['cache-control'], `${method} ${path}`).toBe('no-cache');
      }
    }
  });
});

describe('OPTIONS', () => {
  it('lists the methods of a path, and also answers OPTIONS *', async () => {
    const { status, headers } = await ask('OPTIONS', `${keys}/a`);
    expect([status, headers.allow]).toEqual([204, 'GET, HEAD, PUT, DELETE, OPTIONS']);
    expect((await ask('OPTIONS', '*')).status).toBe(204);
    expect(problemOf(await ask('OPTIONS', '/nothing'))).toMatchObject({ status: 404, code: 'NOT_FOUND' });
  });
});

describe('a web page of another origin', () => {
  const appFor = (cors?: readonly string[], callerOf?: () => Caller): HttpApp =>
    createHttpApp({
      member: () => cluster.node(0).member,
      status: () => cluster.node(0).member.status(),
      connections: () => 0,
      nameOf: (id) => id,
      maxValueBytes: 1024,
      ...(cors !== undefined && { cors }),
      access: callerOf && { callerOf, control: () => cluster.node(0).member.access },
      log: { info: () => undefined, warn: () => undefined, error: () => undefined },
    });
  const page = 'https://page.example';
  const fetchFrom = async (app: HttpApp, method: string, path: string, headers = {}): Promise<Response> => {
    return app.fetch(new Request(`http://x${path}`, { method, headers: { origin: page, ...headers } }), {
      incoming: { url: path, headers, method, socket: {} },
    });
  };
  const preflight = { 'access-control-request-method': 'PUT', 'access-control-request-headers': 'if-match' };

  it('gets no CORS headers unless --cors allows its origin', async () => {
    for (const app of [appFor(), appFor(['https://other.example'])]) {
      for (const method of ['GET', 'OPTIONS']) {
        const { headers } = await fetchFrom(app, method, '/livez', preflight);
        expect(headers.get('access-control-allow-origin')).toBeNull();
      }
    }
  });

  it('cannot write with a POST that needs no preflight, unless --cors allows its origin', async () => {
    const headers = { origin: page, 'sec-fetch-site': 'cross-site' };
    for (const path of [`${keys}/visits/increment`, '/v1/keyspaces/strong/batch', '/v1/cluster/plan/pause']) {
      expect(problemOf(await ask('POST', path, headers))).toMatchObject({ status: 403, code: 'ORIGIN_REFUSED' });
    }
    // For a remote node without TLS, browsers send only `Origin`, and no `Sec-Fetch-Site`.
    expect((await ask('POST', `${keys}/visits/increment`, { origin: page })).status).toBe(403);
    const own = { origin: `http://127.0.0.1:${cluster.ports[0]}` };
    expect((await ask('POST', `${keys}/own/increment`, own)).status).toBe(200);
    expect((await ask('GET', `${keys}/visits`, headers)).status).toBe(404);
    for (const allowed of [page, '*']) {
      expect((await fetchFrom(appFor([allowed]), 'POST', '/livez', headers)).status).toBe(405);
    }
    expect((await ask('POST', `${keys}/visits/increment`)).status).toBe(200);
  });

  it('cannot write by DNS rebinding', async () => {
    const port = cluster.ports[0];
    const from = (name: string) => ({ host: `${name}:${port}`, origin: `http://${name}:${port}` });
    for (const headers of [from('page.example'), { ...from('page.example'), origin: 'null' }]) {
      for (const method of ['PUT', 'DELETE']) {
        expect(problemOf(await ask(method, `${keys}/rebound`, headers))).toMatchObject({ code: 'ORIGIN_REFUSED' });
      }
      expect((await ask('POST', `${keys}/rebound/increment`, headers)).status).toBe(403);
    }
    expect((await ask('GET', `${keys}/rebound`)).status).toBe(404);
    const behindProxy = { host: 'kv.example', origin: 'https://kv.example' };
    for (const headers of [from('localhost'), from('[::1]'), from('10.0.0.1'), behindProxy, { host: 'kv.example' }]) {
      expect((await ask('PUT', `${keys}/rebound`, headers)).status).toBe(204);
    }
    const { origin } = from('page.example');
    expect((await fetchFrom(appFor([origin]), 'POST', '/livez', from('page.example'))).status).toBe(405);
  });

  it.each([
    [[page, 'https://other.example'], page],
    [['*'], '*'],
  ])('passes the preflight and may read the response headers with --cors %j', async (allowed, told) => {
    const app = appFor(allowed);
    const asked = await fetchFrom(app, 'OPTIONS', `${keys}/a`, preflight);
    expect([asked.status, asked.headers.get('access-control-allow-origin')]).toEqual([204, told]);
    expect(asked.headers.get('access-control-allow-methods')).toContain('PUT');
    expect(asked.headers.get('access-control-allow-headers')).toBe('if-match');
    const missing = await fetchFrom(app, 'GET', '/nothing');
    expect([missing.status, missing.headers.get('access-control-allow-origin')]).toEqual([404, told]);
    expect(missing.headers.get('access-control-expose-headers')).toMatch(/^\*,/);
    expect((await fetchFrom(app, 'POST', '/livez')).status).toBe(405);
  });

  describe('on a node that requires certificates', () => {
    const allow = ['access-control-allow-origin', 'access-control-allow-credentials'];
    const allowed = ({ headers }: Response): (string | null)[] => allow.map((name) => headers.get(name));

    it('may send credentials and read all documented headers if --cors names its origin', async () => {
      const app = appFor([page], () => ({ certificate: 'user' }));
      const answer = await fetchFrom(app, 'GET', '/openapi.json');
      expect(allowed(answer)).toEqual([page, 'true']);
      const names = headersIn(await answer.json()).filter((name) => name !== 'Content-Type');
      expect(names.length).toBeGreaterThan(8);
      expect(answer.headers.get('access-control-expose-headers')?.split(',')).toEqual(expect.arrayContaining(names));
    });

    it('passes the preflight, which browsers send without a certificate', async () => {
      const app = appFor([page], () => {
        throw new Problem('UNAUTHENTICATED', 'who asks?');
      });
      const asked = await fetchFrom(app, 'OPTIONS', `${keys}/a`, preflight);
      expect([asked.status, ...allowed(asked)]).toEqual([204, page, 'true']);
      expect((await fetchFrom(app, 'GET', `${keys}/a`)).status).toBe(401);
    });

    it('cannot use the certificate of its user with --cors *', async () => {
      const app = appFor(['*'], () => ({ certificate: 'user' }));
      expect(allowed(await fetchFrom(app, 'GET', '/livez'))[0]).toBe('*');
      const headers = { 'sec-fetch-site': 'cross-site' };
      for (const path of [`${keys}/visits/increment`, '/v1/access']) {
        expect((await fetchFrom(app, 'POST', path, headers)).status).toBe(403);
      }
    });

    it('may POST with its own token with --cors *', async () => {
      const app = appFor(['*'], () => ({ certificate: 'user' }));
      const headers = { 'sec-fetch-site': 'cross-site', authorization: 'Bearer kv_token' };
      expect((await fetchFrom(app, 'POST', '/livez', headers)).status).toBe(405);
    });
  });
});

/** Returns the names of all response headers in an OpenAPI description. */
function headersIn(description: unknown): string[] {
  if (typeof description !== 'object' || description === null) return [];
  return Object.entries(description).flatMap(([name, part]) =>
    name === 'headers' ? Object.keys(part as object) : headersIn(part),
  );
}
