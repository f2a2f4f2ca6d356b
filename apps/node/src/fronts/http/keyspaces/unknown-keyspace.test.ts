import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { send } from '../../../testing/raw-http.ts';
import { TestCluster } from '../../../testing/test-cluster.ts';

describe('a node that cannot reach a majority of the voters', () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes: 1, absent: 3 });
  });
  afterAll(() => cluster.close());

  it.each([
    ['GET', '/v1/keyspaces/new'],
    ['GET', '/v1/keyspaces/new/keys/a'],
    ['PUT', '/v1/keyspaces/new/keys/a'],
    ['DELETE', '/v1/keyspaces/new/keys/a'],
    ['GET', '/v1/keyspaces/new/keys'],
    ['POST', '/v1/keyspaces/new/batch'],
  ])('answers %s %s for an unknown keyspace with 503, not 404', async (method, path) => {
    const answer = await send({ port: cluster.ports[0] ?? 0, path, method });
    expect(JSON.parse(answer.body.toString())).toMatchObject({ code: 'TOO_FEW_VOTERS', outcome: 'rejected' });
    expect(answer.status).toBe(503);
    expect(answer.headers['kv-outcome']).toBe('rejected');
  });

  it('refuses to create a keyspace, and names the voters that it needs', async () => {
    const answer = await send({ port: cluster.ports[0] ?? 0, path: '/v1/keyspaces/new?timeout=300', method: 'PUT' });
    const problem = JSON.parse(answer.body.toString()) as { detail: string };
    expect(problem).toMatchObject({ code: 'TOO_FEW_VOTERS', outcome: 'rejected' });
    expect(problem.detail).toContain('needed 2 of the voters node-1, node-2, node-3');
  });

  it('marks the voters in its status', async () => {
    const answer = await send({ port: cluster.ports[0] ?? 0, path: '/v1/cluster/status' });
    const { members } = JSON.parse(answer.body.toString()) as { members: { name: string; voter: boolean }[] };
    expect(members.map(({ name, voter }) => `${name} ${voter}`)).toEqual([
      'node-1 true',
      'node-2 true',
      'node-3 true',
      'node-4 false',
    ]);
  });
});
