import { Readable } from 'node:stream';
import type { AccessChange, AccessControl, ClusterNode } from '@kv/cluster-node';
import { beforeEach, expect, it } from 'vitest';
import { drawToken } from '../../../security/tokens.ts';
import { createHttpApp } from '../app.ts';

/** The cluster's time, which is far from this node's own clock. */
const nowMs = Date.UTC(2000, 0);
const hourMs = 3_600_000;
const { text: token, entry } = drawToken(nowMs);

let changes: AccessChange[];
beforeEach(() => {
  changes = [];
});

const control: Partial<AccessControl> = {
  nowMs,
  find: (id) => (id === entry.id ? { ...entry, name: 'web', admin: false, metrics: true, grants: [] } : undefined),
  change: (change, _timeoutMs, done) => {
    changes.push(change);
    done({ outcome: 'changed', topology: { members: [] }, behind: [] } as never);
  },
};
const member: Partial<ClusterNode> = { refreshTopology: (done) => done('current' as never) };
const app = createHttpApp({
  ...{ member: () => member as never, status: () => undefined, connections: () => 0, nameOf: (id) => id },
  ...{ maxValueBytes: 1, log: { info: () => undefined, warn: () => undefined, error: () => undefined } },
  access: { callerOf: () => ({ certificate: 'admin' }), control: () => control as AccessControl },
});

async function ask(method: string, path: string, body: object = {}): Promise<Response> {
  const url = `/v1/access${path}`;
  const incoming = Object.assign(Readable.from([Buffer.from(JSON.stringify(body))]), {
    url,
    method,
    headers: {},
    socket: {},
  });
  return app.fetch(new Request(`http://x${url}`, { method }), { incoming });
}

it("the creation and expiry times of a token use the cluster's time, not the node's clock", async () => {
  const made: unknown = await (await ask('POST', '', { name: 'web', ttl: '1h' })).json();
  expect(made).toMatchObject({ created: '2000-01-01T00:00:00.000Z', expires: '2000-01-01T01:00:00.000Z' });
  expect((await ask('POST', `/${entry.id}/rotate`)).status).toBe(201);
  expect(changes[1]).toMatchObject({ kind: 'rotate', to: { createdMs: nowMs }, untilMs: nowMs + hourMs });
});

it('a token with a ttl of 0 is rejected, but a rotation with an overlap of 0 is accepted', async () => {
  const answer = await ask('POST', '', { name: 'web', ttl: '0s' });
  expect([answer.status, await answer.text()]).toEqual([
    400,
    expect.stringContaining('from 1ms to 100 years, such as 90d'),
  ]);
  expect((await ask('POST', `/${entry.id}/rotate`, { overlap: '0s' })).status).toBe(201);
});

it('DELETE /v1/access accepts a whole token in place of its id', async () => {
  expect((await ask('DELETE', `/${token}`)).status).toBe(204);
  expect(changes).toEqual([{ kind: 'revoke', id: entry.id }]);
});
