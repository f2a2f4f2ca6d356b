// @module-tag thorough
import { afterAll, beforeAll, expect, it } from 'vitest';
import { problemOf, send } from '../../../testing/raw-http.ts';
import { TestCluster } from '../../../testing/test-cluster.ts';
import { erasureRequestSchema, erasureSchema } from './erasure-routes.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
});
afterAll(() => cluster.close());

const ask = (path: string, method = 'GET') => send({ port: cluster.ports[0] ?? 0, path, method });
const json = async (path: string, method?: string): Promise<unknown> =>
  JSON.parse((await ask(path, method)).body.toString());
const metrics = async (): Promise<string> => (await ask('/metrics')).body.toString();

it('POST /v1/cluster/erasure starts an erasure pass, and the status and the metrics show its time', async () => {
  expect(await metrics()).not.toMatch(/^kv_erased_up_to_timestamp_seconds /m);
  const { requestId } = erasureRequestSchema.parse(await json('/v1/cluster/erasure', 'POST'));
  const erasure = async () => erasureSchema.parse(await json('/v1/cluster/erasure'));
  await expect.poll(async () => (await erasure()).completedId).toBeGreaterThanOrEqual(requestId);
  const { erasedUpToMs = NaN } = await erasure();
  expect(await json('/v1/cluster/status')).toMatchObject({ erasure: { erasedUpToMs, withinMs: 30 * 86_400_000 } });
  expect(await metrics()).toContain(`\nkv_erased_up_to_timestamp_seconds ${erasedUpToMs / 1000}\n`);
  expect(await metrics()).toContain('\nkv_erasure_overdue 0\n');
});

it('POST /v1/cluster/erasure rejects a keyspace, because a pass covers all keyspaces', async () => {
  expect(problemOf(await ask('/v1/cluster/erasure?keyspace=a', 'POST'))).toMatchObject({ code: 'UNKNOWN_PARAMETER' });
});
