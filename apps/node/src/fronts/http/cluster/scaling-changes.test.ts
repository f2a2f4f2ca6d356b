// @module-tag thorough
import { afterAll, beforeAll, expect, it } from 'vitest';
import { TestCluster } from '../../../testing/test-cluster.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 2 });
});
afterAll(() => cluster.close());

async function ask(method: string, path: string, body?: object) {
  const sent = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } };
  const answer = await fetch(`http://127.0.0.1:${cluster.ports[0]}${path}`, { method, ...sent });
  const text = await answer.text();
  return { status: answer.status, body: (text.startsWith('{') ? JSON.parse(text) : text) as unknown };
}

const change = (body: object) => ask('PATCH', '/v1/cluster/autoscaler', body);

it('PATCH /v1/cluster/autoscaler sets bounds and a pause on all members, keeps them across a restart, and clears them', async () => {
  const settings = { bounds: { min: 4, max: 8, setBy: 'operator' }, paused: true };
  await change({ paused: true });
  expect(await change({ bounds: { min: 4, max: 8 } })).toMatchObject({ status: 200, body: settings });
  const { body: metrics } = await ask('GET', '/metrics');
  expect(metrics).toContain('kv_autoscaler_nodes{kind="max"} 8');
  expect(metrics).toContain('kv_autoscaler_paused 1');
  await cluster.stopNode(1);
  const { member } = await cluster.startNode(1);
  expect(member.status().scaling).toMatchObject(settings);
  const { body } = await change({ bounds: null, paused: false });
  expect(body).toMatchObject({ paused: false });
  expect(body).not.toHaveProperty('bounds');
});

it.each([{ bounds: { min: 5, max: 4 } }, { bounds: { min: 0, max: 4 } }, { bounds: { min: 3 } }, { pause: true }])(
  'PATCH /v1/cluster/autoscaler rejects the body %j',
  async (body) => {
    expect((await change(body)).status).toBe(400);
  },
);

it('an automatic leave is rejected unless the cluster wants fewer nodes', async () => {
  const answer = await ask('DELETE', '/v1/cluster/members/node-2?automatic=true');
  expect(answer).toMatchObject({ status: 409, body: { code: 'NOT_WANTED' } });
});
