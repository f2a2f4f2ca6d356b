import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { problemOf, type RawResponse, send } from '../../../testing/raw-http.ts';
import { TestCluster } from '../../../testing/test-cluster.ts';

const stock = '/v1/keyspaces/strong/keys/stock';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, keyspaces: [{ id: 2, name: 'strong', replicas: 1, mode: 'strong' }] });
});
afterAll(() => cluster.close());
beforeEach(() => ask('PUT', stock, '10'));

function ask(method: string, path: string, body = '', headers = {}): Promise<RawResponse> {
  const length = 'transfer-encoding' in headers ? {} : { 'content-length': String(body.length) };
  return send({ port: cluster.ports[0] ?? 0, method, path, body, headers: { ...length, ...headers } });
}

describe('checkIgnoredBody', () => {
  const multipart = '--x\r\nContent-Disposition: form-data; name="by"\r\n\r\n-2\r\n--x--\r\n';

  it.each([
    ['POST', `${stock}/increment`, '{"by":-2}', {}, '?by='],
    ['POST', `${stock}/increment`, '{"by":-2}', { 'transfer-encoding': 'chunked' }, '?by='],
    ['POST', `${stock}/increment`, 'by=-2', {}, '?by='],
    ['POST', `${stock}/increment`, '-2', {}, '?by='],
    ['POST', `${stock}/increment`, multipart, { 'content-type': 'multipart/form-data; boundary=x' }, '?by='],
    ['POST', `${stock}/increment?by=-20`, '{"by":-20,"min":0}', {}, '?min='],
    ['POST', `${stock}/increment`, '{"ttlMs":60000}', {}, '?ttl='],
    ['DELETE', stock, '{"ifMatch":"x"}', {}, 'the header If-Match'],
    ['GET', '/v1/keyspaces/strong/keys', '{"prefix":"a"}', {}, '?prefix='],
    ['POST', '/v1/cluster/members/node-1/leave', '{"dryRun":true}', {}, '?dry='],
    ['POST', '/v1/cluster/repair', 'keyspace=strong', {}, '?keyspace='],
  ])('refuses %s %s with the body %j', async (method, path, body, headers, advice) => {
    const problem = problemOf(await ask(method, path, body, headers));
    expect(problem['code']).toBe('MALFORMED_BODY');
    expect(problem['detail']).toContain(advice);
    expect(String((await ask('GET', stock)).body)).toBe('10');
  });

  it.each([
    ['', '{}', '11'],
    ['', 'null', '11'],
    ['', 'any text', '11'],
    ['', '{"event":"push","by":1,"min":null}', '11'],
    ['?by=-2.0&ttl=1m', '{"by":-2,"ttlMs":60000}', '8'],
  ])('serves an increment%s with the body %s', async (query, body, sum) => {
    expect(String((await ask('POST', `${stock}/increment${query}`, body)).body)).toBe(sum);
  });

  it.each([{}, { 'transfer-encoding': 'chunked' }])('serves an increment with a large body and %j', async (headers) => {
    const event = JSON.stringify({ commits: 'x'.repeat(100_000) });
    expect(String((await ask('POST', `${stock}/increment`, event, headers)).body)).toBe('11');
  });
});
