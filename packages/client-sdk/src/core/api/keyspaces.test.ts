import type { Message } from '@kv/wire';
import { changeIdMs } from '@kv/wire/internal';
import { beforeEach, describe, expect, it } from 'vitest';
import { type Behaviour, FakeCluster } from '../../testing/fake-cluster.ts';
import type { KvClient } from './client.ts';
import type { NewKeyspace } from './keyspaces.ts';

let cluster: FakeCluster;
let kv: KvClient;

beforeEach(async () => {
  cluster = new FakeCluster();
  kv = await cluster.connect();
});

/** Adds the keyspace `orders`, and answers with the topology of the next epoch. */
const grown: Behaviour = () => {
  cluster.epoch += 1;
  const topology = cluster.topology();
  const [first] = topology.keyspaces;
  cluster.further.push({ ...first!, id: 2, name: 'orders', ttlMs: 5, since: cluster.epoch });
  return cluster.topology();
};

describe('keyspaces', () => {
  it('create sends the change to one node, and the client knows the keyspace at once', async () => {
    cluster.everywhere(grown);
    expect(await cluster.settle(kv.keyspaces.create('orders', { ttlMs: 5, replicas: 2 }))).toMatchObject({
      name: 'orders',
    });
    const sent = cluster.nodes.flatMap((node) => node.got('change-keyspace'));
    expect(sent).toMatchObject([{ change: { kind: 'create', name: 'orders', replicas: 2, settings: { ttlMs: 5 } } }]);
    expect(kv.cluster.epoch).toBe(2);
    expect(await cluster.settle(kv.keyspaces.list())).toHaveLength(2);
  });

  it('alter sends a new number of replicas, and passes KEYSPACE_RESIZING on', async () => {
    cluster.everywhere(grown);
    await cluster.settle(kv.keyspaces.alter('default', { replicas: 2, ttlMs: 5 }));
    const sent = cluster.nodes.flatMap((node) => node.got('change-keyspace'));
    expect(sent).toMatchObject([{ change: { kind: 'alter', name: 'default', replicas: 2, settings: { ttlMs: 5 } } }]);
    cluster.everywhere(() => ({ type: 'error', code: 'KEYSPACE_RESIZING', message: 'not yet' }));
    const refused = kv.keyspaces.alter('default', { replicas: 1 });
    expect(await cluster.failure(refused)).toMatchObject({ code: 'KEYSPACE_RESIZING', outcome: 'rejected' });
  });

  it('rename sends the new name, and returns the renamed keyspace', async () => {
    cluster.everywhere(grown);
    const renamed = kv.keyspaces.rename('new', 'orders', { replace: true });
    expect(await cluster.settle(renamed)).toMatchObject({ name: 'orders' });
    const sent = cluster.nodes.flatMap((node) => node.got('change-keyspace'));
    expect(sent).toMatchObject([{ change: { kind: 'rename', name: 'new', to: 'orders', replaces: true } }]);
  });

  it('ensure creates only a missing keyspace, and refuses another mode or an unknown setting', async () => {
    cluster.everywhere(grown);
    expect(await cluster.settle(kv.keyspaces.ensure('orders', { ttlMs: 5 }))).toMatchObject({ name: 'orders' });
    expect(await cluster.settle(kv.keyspaces.ensure('orders', { replicas: 1 }))).toMatchObject({ name: 'orders' });
    expect(cluster.nodes.flatMap((node) => node.got('change-keyspace'))).toHaveLength(1);

    const exists: Behaviour = () => ({ type: 'error', code: 'KEYSPACE_EXISTS', message: 'there is one' });
    cluster.everywhere(exists);
    const [first] = cluster.topology().keyspaces;
    cluster.further.push({ ...first!, id: 3, name: 'made by another' });
    expect(await cluster.settle(kv.keyspaces.ensure('made by another'))).toMatchObject({ replicas: 3 });
    const strong = kv.keyspaces.ensure('made by another', { mode: 'strong' });
    expect((await cluster.failure(strong)).code).toBe('KEYSPACE_EXISTS');
    const misspelt = kv.keyspaces.ensure('default', { ttl: 5 } as object);
    expect((await cluster.failure(misspelt)).code).toBe('INVALID_KEYSPACE');
  });

  it('ensure leaves an existing keyspace with other settings unchanged, and warns', async () => {
    const [first] = cluster.topology().keyspaces;
    cluster.further.push({ ...first!, id: 2, name: 'orders', ttlMs: 5 });
    const ensure = (settings: NewKeyspace) => cluster.settle(kv.keyspaces.ensure('orders', settings));
    expect(await ensure({ ttlMs: 5, replicas: 3, sloppy: undefined })).toMatchObject({ differences: [] });
    expect(cluster.warnings).toEqual([]);
    expect(await ensure({ ttlMs: 4, replicas: { berlin: 3 }, compressed: true })).toMatchObject({
      ttlMs: 5,
      differences: ['ttlMs', 'replicas'],
    });
    expect(cluster.warnings).toEqual(['KV_KEYSPACE_DIFFERS']);
    expect(cluster.nodes.flatMap((node) => node.got('change-keyspace'))).toEqual([]);
  });

  it('ensure throws if the existing keyspace lacks a requested guarantee, and ignores omitted settings', async () => {
    const [first] = cluster.topology().keyspaces;
    cluster.further.push({ ...first!, id: 2, name: 'expiring', mode: 'strong', sloppy: false, ttlMs: 5 });
    const refused = { default: [{ ttlMs: 5 }, { sloppy: false }], expiring: [{ ttlMs: 0 }, { ttlMs: 6 }] };
    for (const [name, all] of Object.entries(refused)) {
      for (const settings of all) {
        const { code, message } = await cluster.failure(kv.keyspaces.ensure(name, settings));
        expect([code, message]).toEqual(['KEYSPACE_EXISTS', expect.stringContaining('keyspaces.alter')]);
      }
    }
    expect(await cluster.settle(kv.keyspaces.ensure('expiring'))).toMatchObject({ differences: [] });
    expect(await cluster.settle(kv.keyspaces.ensure('default', { ttlMs: 0 }))).toMatchObject({ differences: [] });
    expect(cluster.nodes.flatMap((node) => node.got('change-keyspace'))).toEqual([]);
  });

  it('ensure creates a keyspace again if another client has dropped it', async () => {
    cluster.everywhere(grown);
    await cluster.settle(kv.keyspaces.ensure('orders'));
    cluster.further.length = 0;
    cluster.epoch += 1;
    await cluster.settle(kv.keyspaces.ensure('orders'));
    expect(cluster.nodes.flatMap((node) => node.got('change-keyspace'))).toHaveLength(2);
  });

  it('list returns all settings of each keyspace', async () => {
    expect(await cluster.settle(kv.keyspaces.list())).toEqual([
      {
        ...{ name: 'default', replicas: 3, mode: 'eventual', conflict: 'last-write-wins', sloppy: true },
        ...{ readLevel: 'quorum', writeLevel: 'quorum', ttlMs: 0, compressed: true },
      },
    ]);
  });

  it('ensure returns the copies by data centre', async () => {
    const spread = ['berlin', 'paris'].map((dataCentre) => ({ keyspaceId: 1, dataCentre, copies: 2 }));
    const still = { moving: [], leaving: [], votersBefore: [], former: [], ringBefore: [], paused: false, wanted: 0 };
    const topology = { ...cluster.topology(), elastic: { ...still, spread } };
    cluster.topology = () => topology;
    const ensured = await cluster.settle(kv.keyspaces.ensure('default', { replicas: { paris: 2, berlin: 2 } }));
    expect(ensured).toMatchObject({ dataCentres: { berlin: 2, paris: 2 }, differences: [] });
    expect(cluster.node(0).got('topology-request').at(-1)).toEqual({
      type: 'topology-request',
      spread: true,
      journals: true,
    });
  });

  it('create and drop succeed, and name the nodes that have not confirmed the change', async () => {
    cluster.everywhere((message, node) => {
      const { type: _, ...topology } = grown(message, node) as Extract<Message, { type: 'topology' }>;
      return { type: 'topology-behind', topology, behind: [topology.members[1]!.id] };
    });
    const behind = [cluster.topology().members[1]!.name];
    expect(await cluster.settle(kv.keyspaces.create('orders'))).toMatchObject({ name: 'orders', behind });
    expect(await cluster.settle(kv.keyspaces.drop('orders', { confirm: 'orders' }))).toEqual({ behind });
  });

  it('a call fetches the topology again to find a keyspace that another client created', async () => {
    await expect(cluster.settle(kv.keyspace('orders').get('a'))).rejects.toMatchObject({ code: 'UNKNOWN_KEYSPACE' });
    const [first] = cluster.topology().keyspaces;
    cluster.further.push({ ...first!, id: 2, name: 'orders' });
    expect(await cluster.settle(kv.keyspace('orders').get('a'))).toBeUndefined();
  });

  it('a call fails with UNKNOWN_KEYSPACE only if a majority of the voters answered', async () => {
    const unknown = (): Promise<unknown> => cluster.settle(kv.keyspace('orders').set('a', 1));
    cluster.stop(cluster.node(2));
    await expect(unknown()).rejects.toMatchObject({ code: 'UNKNOWN_KEYSPACE', retryable: false, outcome: 'rejected' });
    cluster.stop(cluster.node(1));
    await expect(unknown()).rejects.toMatchObject({
      ...{ code: 'TOO_FEW_VOTERS', retryable: true, outcome: 'rejected' },
      message: expect.stringContaining('needed 2 of 3 voters, got 1') as string,
    });
  });

  it('a call finds a new keyspace through the seeds if the addresses of the members are unreachable', async () => {
    const topology = cluster.topology.bind(cluster);
    const inside = (): ReturnType<typeof topology> => {
      const members = topology().members.map((member, index) => ({ ...member, address: `inside-${index}:7400` }));
      return { ...topology(), members };
    };
    cluster.topology = inside;
    kv = await cluster.connect();
    const orders = kv.keyspace('orders');
    await expect(cluster.settle(orders.get('a'))).rejects.toMatchObject({ code: 'UNKNOWN_KEYSPACE' });
    const [first] = topology().keyspaces;
    cluster.further.push({ ...first!, id: 2, name: 'orders' });
    expect(await cluster.settle(orders.get('a'))).toBeUndefined();
  });

  it('concurrent calls to an unknown keyspace share one topology request to each node', async () => {
    const before = cluster.nodes.flatMap((node) => node.got('topology-request')).length;
    const gets = ['a', 'b', 'c'].map((key) => kv.keyspace('none').get(key));
    expect((await cluster.settle(Promise.allSettled(gets))).map(({ status }) => status)).toEqual(
      Array(3).fill('rejected'),
    );
    expect(cluster.nodes.flatMap((node) => node.got('topology-request')).length - before).toBe(3);
  });

  it.each<[string, object]>([
    ['x'.repeat(65), {}],
    ['orders', { replicas: 300 }],
    ['orders', { replicas: 1.5 }],
    ['orders', { ttlMs: -5 }],
    ['orders', { ttlMs: -0.5 }],
    ['orders', { ttlMs: null }],
    ['orders', { mode: 'weak' }],
    ['orders', { sloppy: 'yes' }],
    ['orders', { colour: 'red' }],
  ])('create refuses %.10s with %o, and sends nothing', async (name, settings) => {
    const creation = kv.keyspaces.create(name, settings);
    await expect(cluster.settle(creation)).rejects.toMatchObject({ code: 'INVALID_KEYSPACE', outcome: 'rejected' });
    expect(cluster.nodes.flatMap((node) => node.got('change-keyspace'))).toEqual([]);
  });

  it('create fails with TOO_FEW_VOTERS even if the last node that it tried was unreachable', async () => {
    cluster.everywhere(() => ({ type: 'error', code: 'TOO_FEW_VOTERS', message: 'alone' }));
    cluster.stop(cluster.node(2));
    await expect(cluster.settle(kv.keyspaces.create('orders'))).rejects.toMatchObject({ code: 'TOO_FEW_VOTERS' });
  });

  it('create is retried with the same id after TOO_FEW_VOTERS', async () => {
    let asked = 0;
    cluster.everywhere((message, node) => {
      asked += 1;
      return asked === 1 ? { type: 'error', code: 'TOO_FEW_VOTERS', message: 'alone' } : grown(message, node);
    });
    await cluster.settle(kv.keyspaces.create('orders'));
    const ids = cluster.nodes.flatMap((node) => node.got('change-keyspace')).map(({ id }) => id);
    expect(ids).toHaveLength(2);
    expect(new Set(ids).size).toBe(1);
  });

  it.each(['STAMP_TOO_FAR_AHEAD', 'OPERATION_FORGOTTEN'])(
    'create is retried with a new id after %s if no earlier attempt can have been applied',
    async (code) => {
      let asked = 0;
      cluster.everywhere((message, node) => {
        asked += 1;
        return asked === 1 ? { type: 'error', code, message: 'not this id' } : grown(message, node);
      });
      await cluster.settle(kv.keyspaces.create('orders'));
      const ids = cluster.nodes.flatMap((node) => node.got('change-keyspace')).map(({ id }) => id);
      expect(new Set(ids).size).toBe(2);
      expect(ids.map(changeIdMs).every((ms) => ms !== undefined)).toBe(true);
    },
  );

  it('create is retried with the same change id after CHANGE_UNKNOWN, and never reports the change as rejected', async () => {
    let asked = 0;
    cluster.everywhere(() => {
      asked += 1;
      const code = asked === 1 ? 'CHANGE_UNKNOWN' : 'OPERATION_FORGOTTEN';
      return { type: 'error', code, message: 'it may be decided' };
    });
    await expect(cluster.settle(kv.keyspaces.create('orders', {}, { timeoutMs: 500 }))).rejects.toMatchObject({
      code: 'WRITE_UNKNOWN',
      outcome: 'unknown',
    });
    const ids = cluster.nodes.flatMap((node) => node.got('change-keyspace')).map(({ id }) => id);
    expect(ids.length).toBeGreaterThan(1);
    expect(new Set(ids).size).toBe(1);
  });

  it('create fails with WRITE_UNKNOWN if every node answers CHANGE_UNKNOWN', async () => {
    cluster.everywhere(() => ({ type: 'error', code: 'CHANGE_UNKNOWN', message: 'it may be decided' }));
    await expect(cluster.settle(kv.keyspaces.create('orders', {}, { timeoutMs: 500 }))).rejects.toMatchObject({
      code: 'WRITE_UNKNOWN',
      outcome: 'unknown',
    });
  });

  it('create is not retried after KEYSPACE_EXISTS', async () => {
    cluster.everywhere(() => ({ type: 'error', code: 'KEYSPACE_EXISTS', message: 'there is one' }));
    await expect(cluster.settle(kv.keyspaces.create('default'))).rejects.toMatchObject({ code: 'KEYSPACE_EXISTS' });
    expect(cluster.nodes.flatMap((node) => node.got('change-keyspace'))).toHaveLength(1);
  });

  it('drop requires the name of the keyspace as confirm', async () => {
    const unconfirmed = [undefined, { confirm: 'yes' }] as { confirm: string }[];
    for (const options of unconfirmed) {
      expect((await cluster.failure(kv.keyspaces.drop('default', options))).code).toBe('CONFIRMATION_NEEDED');
    }
    expect(cluster.nodes.flatMap((node) => node.got('change-keyspace'))).toHaveLength(0);
  });
});
