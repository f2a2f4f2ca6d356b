/** No request, however malformed, makes the node log a token, a key or a value. */
// @module-tag thorough
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@kv/client-sdk';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RawConnection, type RawRequest, type RawResponse, send } from '../testing/raw-http.ts';
import { TestCertificates } from '../testing/test-certificates.ts';
import { eventually, TestCluster } from '../testing/test-cluster.ts';
import { drawToken } from './tokens.ts';

const certificates = await TestCertificates.create();
const ca = certificates.authority.certificate;
const administrator = await certificates.client();
/** A marker in all keys and values, which the log must never contain. */
const mark = 'nobody-may-see';
const keys = '/v1/keyspaces/default/keys';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ certificates, logged: true });
});
afterAll(() => cluster.close());

function ask(method: string, path: string, more: Partial<RawRequest> = {}): Promise<RawResponse> {
  return send({ port: cluster.ports[0] ?? 0, method, path, tls: { ca }, ...more });
}

async function makeToken(rights: object): Promise<{ readonly id: string; readonly token: string }> {
  const { body } = await ask('POST', '/v1/access', { tls: administrator, body: JSON.stringify(rights) });
  return JSON.parse(body.toString()) as { id: string; token: string };
}

/** Sends valid and invalid requests with this token, over HTTP and frames. */
async function useToken(token: string): Promise<void> {
  const batch = { operations: [{ type: 'put', key: mark, value: { text: mark } }, { type: mark }] };
  const requests: [method: string, path: string, body?: string][] = [
    ['PUT', `${keys}/${mark}`, mark],
    ['PUT', `${keys}/${mark}?w=${mark}`, mark],
    ['GET', `${keys}/${mark}?token=${token}`],
    ['GET', `${keys}/${mark}/%zz`],
    ['GET', `${keys}?prefix=${mark}&cursor=${mark}`],
    ['POST', `${keys}/${mark}/increment?by=${mark}`],
    ['POST', '/v1/keyspaces/default/batch', JSON.stringify(batch)],
    ['POST', '/v1/keyspaces/default/batch', `{"${mark}`],
    ['PUT', `/v1/keyspaces/other`, `{"replicas":"${mark}"}`],
    ['DELETE', `/v1/access/${token}`],
    ['POST', `/v1/access/${token}/rotate`],
  ];
  for (const scheme of ['Bearer ', 'Basic ', '']) {
    for (const [method, path, body] of requests) {
      const headers = { authorization: `${scheme}${token}`, 'kv-context': mark, 'if-match': `"${mark}"` };
      await ask(method, path, { headers, ...(body !== undefined && { body }) });
    }
  }
  const nonsense = new RawConnection(cluster.ports[0] ?? 0, { ca });
  await nonsense.write(`GET ${keys}/${mark} HTTP/1.1\r\nauthorization: Bearer ${token}\r\n${mark}\r\n\r\n`);
  await eventually(() => nonsense.closed);
  const nodes = cluster.ports.map((port) => `127.0.0.1:${port}`);
  const kv = await connect({ nodes, tls: { ca }, token, timeoutMs: 1000 }).catch(() => undefined);
  await kv
    ?.keyspace('default')
    .set(mark, mark)
    .catch(() => undefined);
  await kv?.close();
}

it('no log has a token, a key or a value', async () => {
  const all = await makeToken({ name: 'all', admin: true });
  const few = await makeToken({ name: 'few', allow: [{ verbs: ['get'], keyspace: 'default' }] });
  const unknown = drawToken(0).text;
  for (const token of [few.token, unknown, `${unknown.slice(0, -1)}.`, all.token]) await useToken(token);
  const logs = cluster.ports.map((_, index) => readFileSync(join(cluster.dataFolder(index), 'node.log'), 'utf8'));
  const lines = logs.join('\n').split('\n');
  // The logs do contain audit lines, refusals and the id of the token.
  for (const event of ['audit', 'access-refused']) expect(lines.some((line) => line.includes(event))).toBe(true);
  expect(lines.some((line) => line.includes(few.id))).toBe(true);
  const secrets = [mark, ...[few.token, all.token, unknown].map((token) => token.slice(12, -1))];
  expect(lines.filter((line) => secrets.some((secret) => line.includes(secret)))).toEqual([]);
});
