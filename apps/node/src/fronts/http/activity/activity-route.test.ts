// @module-tag thorough
import type { ClusterActivity } from '@kv/admin-client';
import { connect } from '@kv/client-sdk';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { readRelease } from '../../../system/release.ts';
import { problemOf, type RawRequest, send } from '../../../testing/raw-http.ts';
import { TestCertificates } from '../../../testing/test-certificates.ts';
import { eventually, TestCluster } from '../../../testing/test-cluster.ts';
import { activitySchema } from './activity-schema.ts';
import { historySchema, type HistoryView } from './history-route.ts';

const certificates = await TestCertificates.create();
const administrator = await certificates.client();
const { ca } = administrator;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 2, certificates });
});
afterAll(() => cluster.close());

function ask(method: string, path: string, more: Partial<RawRequest> = {}) {
  return send({ port: cluster.ports[0]!, method, path, tls: administrator, ...more });
}

async function tokenFor(rights: object): Promise<string> {
  const answer = await ask('POST', '/v1/access', { body: JSON.stringify({ name: 'test', ...rights }) });
  return (JSON.parse(answer.body.toString()) as { token: string }).token;
}

const withToken = (token: string) => ({ tls: { ca }, headers: { authorization: `Bearer ${token}` } });

async function activity(query = '?samples=true', more?: Partial<RawRequest>): Promise<ClusterActivity> {
  const { status, body } = await ask('GET', `/v1/cluster/activity${query}`, more);
  expect(status, body.toString()).toBe(200);
  return JSON.parse(body.toString()) as ClusterActivity;
}

it('GET /v1/cluster/activity reports on all members, and counts requests from HTTP and from the SDK', async () => {
  const token = await tokenFor({ admin: true });
  const client = await connect({ nodes: [`127.0.0.1:${cluster.ports[0]}`], tls: { ca }, token });
  let answer!: ClusterActivity;
  await eventually(async () => {
    await client.keyspace('default').set('a:from-sdk', 'value');
    for (const key of ['b:secret', '_w?encoding=base64url', encodeURIComponent(`x${'é'.repeat(200)}`)]) {
      await ask('PUT', `/v1/keyspaces/default/keys/${key}`, { body: 'value' });
    }
    for (const port of cluster.ports) await ask('GET', '/v1/keyspaces/default/keys/b:secret', { port });
    answer = await activity();
    return answer.members.every(({ state }) => state === 'reported') && answer.hotKeys!.length === 4;
  });
  await client.close();

  expect(activitySchema.parse(answer)).toEqual(answer);
  const members = answer.members.filter((member) => member.state === 'reported');
  expect(members).toMatchObject([1, 2].map((n) => ({ name: `node-${n}`, version: readRelease() })));
  expect(answer.total.perSecond).toBeCloseTo(members[0]!.total.perSecond + members[1]!.total.perSecond, 2);
  expect(answer.keyspaces).toEqual([{ name: 'default', total: answer.total, operations: answer.operations }]);
  expect(answer.total.p50Ms).toBeLessThanOrEqual(answer.total.p99Ms!);

  const [hottest] = answer.hotKeys!;
  expect(hottest).toMatchObject({ keyspace: 'default', key: 'b:secret' });
  expect(hottest!.writesPerSecond).toBeLessThan(hottest!.perSecond);
  expect(answer.hotPartitions![0]!.partition).toBe(hottest!.partition);
  for (const shown of [
    { key: 'a:from-sdk' },
    { key: '_w', encoding: 'base64url' },
    { key: `x${'é'.repeat(127)}`, truncated: true },
  ]) {
    expect(answer.hotKeys).toContainEqual(expect.objectContaining(shown));
  }
  const slowWrite = answer.slowRequests!.find(({ operation }) => operation === 'write');
  expect(slowWrite!.receipt!.replicas.map(({ name }) => name).sort()).toEqual(['node-1', 'node-2']);
  const ofHttp = answer.slowRequestsOfHour!.find(({ key, operation }) => key === 'b:secret' && operation === 'write')!;
  expect(ofHttp).toMatchObject({ bytes: 5, slowestReplica: { name: expect.stringMatching(/^node-/) as string } });
  expect(ofHttp.waitMs).toBeGreaterThan(0);
  expect(answer.waitP99Ms).toBeLessThanOrEqual(answer.total.p99Ms!);
  expect(await activity('')).not.toHaveProperty('hotKeys');
});

it.each([
  ['no key', [], []],
  ['no key that it may only get', [{ verbs: ['get', 'put'] }], []],
  ['no key of another keyspace', [{ verbs: ['scan'], keyspace: 'other' }], []],
  ['the keys of its prefix', [{ verbs: ['scan'], keyspace: 'default', prefix: 'a:' }], ['a:from-sdk']],
])('a metrics token sees %s', async (_, allow, expected) => {
  const holder = withToken(await tokenFor({ metrics: true, allow }));
  let rows: readonly { readonly key?: string }[] = [];
  await eventually(async () => {
    for (const key of ['a:from-sdk', 'b:secret']) await ask('PUT', `/v1/keyspaces/default/keys/${key}`, { body: 'v' });
    const { hotKeys = [], slowRequests = [], slowRequestsOfHour = [] } = await activity('?samples=true', holder);
    rows = [...hotKeys, ...slowRequests, ...slowRequestsOfHour];
    return hotKeys.length >= 2;
  });
  expect([...new Set(rows.flatMap(({ key }) => key ?? []))]).toEqual(expected);
});

it('GET /v1/cluster/activity rejects a token without the metrics permission, and invalid parameters', async () => {
  const holder = withToken(await tokenFor({ allow: [{ verbs: ['get', 'scan'] }] }));
  expect(problemOf(await ask('GET', '/v1/cluster/activity', holder))).toMatchObject({ code: 'FORBIDDEN' });
  expect(problemOf(await ask('GET', '/v1/cluster/activity?samples=1'))).toMatchObject({ code: 'INVALID_PARAMETER' });
  expect(problemOf(await ask('GET', '/v1/cluster/activity?keys=true'))).toMatchObject({ code: 'UNKNOWN_PARAMETER' });
});

it('GET /v1/cluster/history reports the requests of all members, or of one', async () => {
  const holder = withToken(await tokenFor({ metrics: true }));
  const history = async (query = '') =>
    historySchema.parse(JSON.parse((await ask('GET', `/v1/cluster/history?span=5m${query}`, holder)).body.toString()));
  for (const port of cluster.ports) await ask('PUT', '/v1/keyspaces/default/keys/past', { body: 'v', port });
  const writesIn = ({ samples }: HistoryView) => samples.reduce((sum, { writesPerSecond }) => sum + writesPerSecond, 0);
  // The writes appear in the history only after their measuring period has ended.
  const check = async () => {
    const all = await history();
    expect(all).toMatchObject({ stepMs: 5000, missing: [] });
    const [first, second] = [writesIn(await history('&member=node-1')), writesIn(await history('&member=node-2'))];
    expect(Math.min(first, second)).toBeGreaterThan(0);
    expect(writesIn(all)).toBeCloseTo(first + second, 1);
    expect(all.samples.findLast(({ writesPerSecond }) => writesPerSecond > 0)?.p99Ms).toBeGreaterThan(0);
  };
  await vi.waitFor(check, { interval: 500 });
});

it('GET /v1/cluster/history rejects a token without the metrics permission, an invalid span, and an unknown member', async () => {
  const holder = withToken(await tokenFor({ allow: [{ verbs: ['get', 'scan'] }] }));
  expect(problemOf(await ask('GET', '/v1/cluster/history', holder))).toMatchObject({ code: 'FORBIDDEN' });
  expect(problemOf(await ask('GET', '/v1/cluster/history?span=2h'))).toMatchObject({ code: 'INVALID_PARAMETER' });
  expect(problemOf(await ask('GET', '/v1/cluster/history?member=other'))).toMatchObject({ code: 'UNKNOWN_MEMBER' });
});
