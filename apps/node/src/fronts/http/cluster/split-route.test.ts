// @module-tag thorough
import { afterAll, beforeAll, expect, it } from 'vitest';
import { problemOf, type RawResponse, send } from '../../../testing/raw-http.ts';
import { TestCluster } from '../../../testing/test-cluster.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start();
});
afterAll(() => cluster.close());

const ask = (method: string, path: string, body?: object, node = 0): Promise<RawResponse> =>
  send({ port: cluster.ports[node] ?? 0, method, path: `/v1/${path}`, ...(body && { body: JSON.stringify(body) }) });
const split = (partitions: unknown, query = ''): Promise<RawResponse> =>
  ask('PUT', `cluster/partitions${query}`, { partitions });
const jsonOf = ({ body }: RawResponse): unknown => JSON.parse(body.toString());

it.each(['', '?dry=true'])(
  'PUT /v1/cluster/partitions rejects a count that is too large, or not reachable by doubling (%j)',
  async (query) => {
    for (const partitions of [32, 96, 2 ** 17, 2 ** 40]) {
      expect(problemOf(await split(partitions, query))).toMatchObject({ status: 400, code: 'INVALID_PARTITIONS' });
    }
    for (const partitions of [0, 1.5, '128', undefined]) {
      expect(problemOf(await split(partitions, query))).toMatchObject({ code: 'MALFORMED_BODY' });
    }
  },
);

it('PUT /v1/cluster/partitions changes nothing in a dry run, and is idempotent', async () => {
  expect(jsonOf(await split(256, '?dry=true'))).toEqual({ partitions: 256 });
  expect(jsonOf(await ask('GET', 'cluster/plan'))).toMatchObject({ epoch: 1, partitions: 64 });
  for (const answer of [...(await Promise.all([split(256), split(256)])), await split(256)]) {
    expect(jsonOf(answer)).toEqual({ partitions: 256 });
  }
  for (const path of ['cluster/plan', 'cluster/status']) {
    expect(jsonOf(await ask('GET', path, undefined, 2))).toMatchObject({ epoch: 2, partitions: 256 });
  }
});

it('after a split, a backup gets the original partition count, which the storage keys still use', async () => {
  await split(256);
  const path = 'backups/99999999-9999-4999-8999-999999999999';
  await ask('PUT', path);
  expect(jsonOf(await ask('POST', `${path}/files`))).toMatchObject({ epoch: 2, partitions: 64 });
  await ask('DELETE', path);
});
