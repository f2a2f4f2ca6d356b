import type { Version } from '@kv/quorum';
import { encodeRecordMeta } from '@kv/wire';
import { beforeEach, describe, expect, it } from 'vitest';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import type { KvClient } from '../api/client.ts';
import type { Keyspace } from '../api/keyspace.ts';
import type { StandardSchema } from '../values/standard-schema.ts';

let cluster: FakeCluster;
let kv: KvClient;
let counters: Keyspace<number>;

beforeEach(async () => {
  cluster = new FakeCluster();
  const [first] = cluster.topology().keyspaces;
  cluster.further.push({ ...first!, id: 2, name: 'counters', mode: 'strong', sloppy: false });
});

const notNegative: StandardSchema<number> = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate: (value) => (Number(value) < 0 ? { issues: [{ message: 'negative' }] } : { value: Number(value) }),
  },
};

async function connect(): Promise<void> {
  kv = await cluster.connect();
  counters = kv.keyspace('counters');
}

const version: Version = { ms: 1, counter: 0, actor: 'a'.repeat(32) };
const receipt = () => cluster.receipt(2, 2);

/** Serves one counter from all nodes. `answers` decides which attempts get a reply. */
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

  it('reads the key first if the keyspace has a schema, unless the schema accepts the bounds of the increment', async () => {
    await connect();
    serve();
    const stock = kv.keyspace('counters', { schema: notNegative });
    const gets = () => cluster.nodes.flatMap((node) => node.got('get')).length;
    await cluster.settle(stock.increment('tea', -1, { min: 0 }));
    await cluster.settle(stock.increment('tea', -1, { min: 0, max: 100 }));
    expect(gets()).toBe(0);
    expect([await cluster.settle(stock.increment('tea', -1)), gets()]).toEqual([37, 1]);
  });

  it('in an atomic change has its sum validated by the schema again if the number changes meanwhile', async () => {
    await connect();
    const counter = serve();
    const reading = cluster.node(0).behaviour;
    cluster.everywhere((message, node) => {
      if (message.type !== 'atomic-change') return reading(message, node);
      counter.count = 1;
      return { type: 'atomic-change-reply', outcome: 'conflict', failed: [0], receipt: receipt() };
    });
    const change = kv.keyspace('counters', { schema: notNegative }).atomic().increment('tea', -2);
    expect((await cluster.failure(change.commit())).code).toBe('SCHEMA');
    const sent = cluster.nodes.flatMap((node) => node.got('atomic-change'));
    expect(sent).toMatchObject([{ parts: [{ to: { by: -2, min: 38, max: 38 } }] }]);
  });

  it('is applied once even if its first answer is lost', async () => {
    await connect();
    const counter = serve((tries) => tries > 1);
    expect(await cluster.settle(counters.increment('visits', 2))).toBe(42);
    expect([counter.count, counter.operations.size]).toEqual([42, 1]);
  });

  it('fails with the non-retryable SUM_UNKNOWN if the reply has no sum', async () => {
    await connect();
    cluster.everywhere(() => ({ type: 'change-reply', outcome: 'applied', version, receipt: receipt() }));
    const error = await cluster.failure(counters.increment('visits'));
    expect(error).toMatchObject({ code: 'SUM_UNKNOWN', outcome: 'applied', retryable: false });
  });

  it('sends its time to live, and refuses a negative one', async () => {
    await connect();
    serve();
    await cluster.settle(counters.increment('visits', 1, { ttlMs: 500 }));
    const sent = cluster.nodes.flatMap((node) => node.got('change').map(({ to }) => to));
    expect(sent).toEqual([{ type: 'add', by: 1, ttlMs: 500 }]);
    expect((await cluster.failure(counters.increment('visits', 1, { ttlMs: -1 }))).code).toBe('INVALID_TTL');
  });

  it('is rejected for a sum above max, for NaN, and in an eventual keyspace', async () => {
    await connect();
    serve();
    const reading = cluster.node(0).behaviour;
    cluster.everywhere((message, node) =>
      message.type === 'get'
        ? reading(message, node)
        : { type: 'change-reply', outcome: 'conflict', version, receipt: receipt() },
    );
    const failures = [
      counters.increment('visits', 1, { max: 40 }),
      counters.increment('visits', Number.NaN),
      kv.keyspace('default').increment('visits'),
    ].map((call) => call.catch((error: unknown) => error));
    expect(await cluster.settle(Promise.all(failures))).toMatchObject([
      { code: 'CONFLICT', outcome: 'rejected', message: expect.stringContaining('above max') as string },
      { code: 'INVALID_VALUE', outcome: 'rejected' },
      { code: 'NOT_SUPPORTED', outcome: 'rejected' },
    ]);
  });
});
