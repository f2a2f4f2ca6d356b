import type { Version } from '@kv/quorum';
import { encodeRecordMeta, features } from '@kv/wire';
import { beforeEach, describe, expect, it } from 'vitest';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import type { KvClient } from '../api/client.ts';
import type { Keyspace } from '../api/keyspace.ts';

let cluster: FakeCluster;
let kv: KvClient;
let counters: Keyspace<number>;

beforeEach(async () => {
  cluster = new FakeCluster();
  const [first] = cluster.topology().keyspaces;
  cluster.further.push({ ...first!, id: 2, name: 'counters', mode: 'strong', sloppy: false });
});

async function connect(): Promise<void> {
  kv = await cluster.connect();
  counters = kv.keyspace('counters');
}

const version: Version = { ms: 1, counter: 0, actor: 'a'.repeat(32) };
const receipt = () => cluster.receipt(2, 2);

/** A number, behind all nodes; some answers are lost. */
function serve(answers: (tries: number) => boolean = () => true): { count: number; readonly operations: Set<string> } {
  const counter = { count: 40, operations: new Set<string>() };
  let tries = 0;
  cluster.everywhere((message) => {
    if (message.type === 'get') {
      const value = new TextEncoder().encode(`${counter.count}`);
      const fields = { codec: 0, rawLength: value.length, contentType: 'application/json' };
      const meta = encodeRecordMeta({ kind: 'value', version, ...fields });
      return { type: 'get-reply', found: 'found', meta, value, receipt: receipt() };
    }
    if (message.type !== 'change') return 'silence';
    tries += 1;
    const operation = JSON.stringify(message.operation);
    const isNew = !counter.operations.has(operation);
    counter.operations.add(operation);
    if (message.to.type === 'add' && isNew) counter.count += message.to.by;
    if (message.to.type === 'put') counter.count = Number(new TextDecoder().decode(message.to.value));
    const count = message.to.type === 'add' ? { count: counter.count } : {};
    const applied = { type: 'change-reply', outcome: 'applied', version, receipt: receipt(), ...count } as const;
    return answers(tries) ? applied : 'silence';
  });
  return counter;
}

describe('an increment', () => {
  it('is one request, and returns the sum', async () => {
    await connect();
    serve();
    expect(await cluster.settle(counters.increment('visits'))).toBe(41);
    expect(await cluster.settle(counters.increment('visits', -1.5))).toBe(39.5);
    expect(cluster.nodes.flatMap((node) => node.got('get'))).toEqual([]);
  });

  it('is made once though its first answer is lost', async () => {
    await connect();
    const counter = serve((tries) => tries > 1);
    expect(await cluster.settle(counters.increment('visits', 2))).toBe(42);
    expect([counter.count, counter.operations.size]).toEqual([42, 1]);
  });

  it('is an update where nodes cannot count', async () => {
    for (const node of cluster.nodes) node.features = 0;
    await connect();
    const counter = serve();
    expect(await cluster.settle(counters.increment('visits', 2))).toBe(42);
    expect(counter.count).toBe(42);
  });

  it.each([0, 1, 2])('is not given up while a node may answer, where only node %i can count', async (index) => {
    for (const node of cluster.nodes) if (node !== cluster.node(index)) node.features = 0;
    await connect();
    cluster.node(index).worksForMs = 200;
    serve();
    expect(await cluster.settle(counters.increment('visits'))).toBe(41);
  });

  it('that is applied without a sum says so, and must not be repeated', async () => {
    await connect();
    cluster.everywhere(() => ({ type: 'change-reply', outcome: 'applied', version, receipt: receipt() }));
    const error = await cluster.failure(counters.increment('visits'));
    expect(error).toMatchObject({ code: 'SUM_UNKNOWN', outcome: 'applied', retryable: false });
  });

  it('passes its time to live on', async () => {
    await connect();
    serve();
    await cluster.settle(counters.increment('visits', 1, { ttlMs: 500 }));
    const sent = cluster.nodes.flatMap((node) => node.got('change').map(({ to }) => to));
    expect(sent).toEqual([{ type: 'add', by: 1, ttlMs: 500 }]);
    expect((await cluster.failure(counters.increment('visits', 1, { ttlMs: -1 }))).code).toBe('INVALID_TTL');
  });

  it('with a time to live is an update at nodes of release 0.2.0, which only a new counter gets it from', async () => {
    for (const node of cluster.nodes) node.features -= features.sums;
    await connect();
    serve();
    const counting = cluster.node(0).behaviour;
    cluster.everywhere((message, node) =>
      message.type === 'get' && message.key.length === 'new'.length
        ? { type: 'get-reply', found: 'absent', receipt: receipt() }
        : counting(message, node),
    );
    for (const [key, sum, ttlMs] of [
      ['visits', 41, 0],
      ['new', 1, 500],
    ] as const) {
      expect(await cluster.settle(counters.increment(key, 1, { ttlMs: 500 }))).toBe(sum);
      const sent = cluster.nodes.flatMap((node) => node.got('change')).filter((each) => each.key.length === key.length);
      expect(sent).toMatchObject([{ to: { type: 'put', ttlMs } }]);
    }
  });

  it('says what it cannot do, and that nothing was changed', async () => {
    await connect();
    cluster.everywhere(() => ({ type: 'change-reply', outcome: 'conflict', version, receipt: receipt() }));
    const failures = [
      counters.increment('name'),
      counters.increment('visits', Number.NaN),
      kv.keyspace('default').increment('visits'),
    ].map((call) => call.catch((error: unknown) => error));
    expect(await cluster.settle(Promise.all(failures))).toMatchObject([
      { code: 'CONFLICT', outcome: 'rejected' },
      { code: 'INVALID_VALUE', outcome: 'rejected' },
      { code: 'NOT_SUPPORTED', outcome: 'rejected' },
    ]);
  });
});
