/** Every front tags its storage calls with a flow that identifies the client, so that clients share each disk fairly. */
// @module-tag thorough
import { connect } from '@kv/client-sdk';
import { StorageEngine } from '@kv/lsm-storage/core';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { send } from '../testing/raw-http.ts';
import { RespClient } from '../testing/resp-client.ts';
import { TestCluster } from '../testing/test-cluster.ts';

let cluster: TestCluster;
beforeAll(async () => {
  const keyspaces = [
    { id: 2, name: 'strong', replicas: 3, mode: 'strong' },
    { id: 3, name: 'carts', replicas: 3, conflict: 'siblings' },
  ] as const;
  cluster = await TestCluster.start({ keyspaces, redisDatabases: '0=strong,1=default' });
});
afterAll(() => cluster.close());

/** Returns the `flow` option of all storage calls for clients. Only those calls have a deadline and are not background work. */
async function flowsDuring(work: () => Promise<unknown>) {
  const spies = (['getEntry', 'readMeta', 'apply', 'iterator'] as const).map((name) =>
    vi.spyOn(StorageEngine.prototype, name),
  );
  await work();
  const options = spies.flatMap(({ mock }) => mock.calls.map((given: unknown[]) => given.at(-1)));
  for (const spy of spies) spy.mockRestore();
  return (options as ({ deadlineMs?: number; background?: boolean; flow?: number[] } | undefined)[])
    .filter((each) => each?.deadlineMs !== undefined && each.background !== true)
    .map((each) => each?.flow);
}

it.each(['default', 'strong', 'carts'])(
  'the requests of the SDK in keyspace %s pass a flow to the storage',
  async (name) => {
    const kv = await connect(`kv://127.0.0.1:${cluster.ports[0]}`);
    const keys = kv.keyspace(name);
    const flows = await flowsDuring(async () => {
      for (const key of 'abcd') await keys.set(key, 1);
      await keys.get('a');
      if (name !== 'carts') await keys.delete('b');
      for await (const _ of keys.scan());
      for await (const _ of keys.scan({ order: 'ascending' }));
    });
    await kv.close();
    expect(flows.length).toBeGreaterThan(12);
    expect(flows).not.toContain(undefined);
  },
);

it.each([
  ['PUT', 'default/keys/a', '1'],
  ['GET', 'default/keys/a?r=1'],
  ['GET', 'default/keys/a?r=3'],
  ['DELETE', 'default/keys/a'],
  ['GET', 'default/keys'],
  ['PUT', 'strong/keys/http', '1'],
  ['POST', 'strong/keys/count/increment'],
  ['POST', 'default/batch', '{"operations":[{"type":"get","key":"a"},{"type":"put","key":"b","value":{"json":1}}]}'],
  [
    'POST',
    'strong/atomic',
    '{"operations":[{"type":"put","key":"x","value":{"json":1}},{"type":"put","key":"y","value":{"json":1}}]}',
  ],
  ['POST', 'strong/atomic/read', '{"keys":[{"key":"x"},{"key":"y"}]}'],
])('%s %s passes a flow to the storage', async (method, path, body?) => {
  const request = { port: cluster.ports[0]!, method, path: `/v1/keyspaces/${path}`, body: body ?? '' };
  const headers = { 'content-type': 'application/json' };
  const flows = await flowsDuring(async () => expect((await send({ ...request, headers })).status).toBeLessThan(300));
  expect(flows).not.toEqual([]);
  expect(flows).not.toContain(undefined);
});

it('Redis commands pass a separate flow to the storage for each connection', async () => {
  const connections = new Set<number | undefined>();
  for (const node of [0, 0, 1]) {
    using client = new RespClient(cluster.redisPorts[node]!);
    const commands = [
      'SET r 1',
      'INCR r',
      'GET r',
      'MSET r 1 s 2',
      'MGET r s',
      'WATCH r',
      'KEYS *',
      'SELECT 1',
      'SET r 1',
    ];
    const flows = await flowsDuring(async () => {
      for (const command of commands) expect(await client.run(command)).not.toEqual([expect.stringMatching(/^-/)]);
    });
    for (const flow of flows) connections.add(flow?.[2]);
  }
  expect(connections).not.toContain(undefined);
  expect(connections.size).toBeGreaterThanOrEqual(3);
});
