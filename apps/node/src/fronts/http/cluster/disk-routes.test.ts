// @module-tag thorough
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { problemOf, send } from '../../../testing/raw-http.ts';
import { TestCluster } from '../../../testing/test-cluster.ts';
import { roomSchema, scrubSchema } from './disk-routes.ts';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1 });
});
afterAll(() => cluster.close());

const ask = (path: string, method = 'GET') => send({ port: cluster.ports[0] ?? 0, path, method });
const json = async (path: string, method?: string): Promise<unknown> =>
  JSON.parse((await ask(path, method)).body.toString());

it('POST /v1/cluster/scrub verifies the files, and the metrics count the scrub', async () => {
  expect(scrubSchema.parse(await json('/v1/cluster/scrub', 'POST')).bytesLeft).toBeGreaterThan(0);
  await vi.waitFor(async () => expect(await json('/v1/cluster/scrub')).not.toHaveProperty('bytesLeft'));
  const metrics = (await ask('/metrics')).body.toString();
  expect(metrics).toMatch(/^kv_scrub_passes_total 1$/m);
  expect(metrics).toMatch(/^kv_scrub_interval_seconds 604800$/m);
  expect(metrics).toMatch(/^kv_scrub_age_seconds \d/m);
  expect(problemOf(await ask('/v1/cluster/scrub?x=1', 'POST'))).toMatchObject({ code: 'UNKNOWN_PARAMETER' });
});

it('GET /v1/cluster/room reports the spare disk space of each member', async () => {
  const { members } = roomSchema.parse(await json('/v1/cluster/room'));
  expect(members).toEqual([{ name: 'node-1', spareBytes: expect.any(Number) as unknown }]);
});
