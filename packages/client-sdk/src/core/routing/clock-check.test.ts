import { compareVersions, parseVersion } from '@kv/quorum';
import { beforeEach, describe, expect, it } from 'vitest';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import { type ClientPorts, connectWith, type Keyspace, type KvClient } from '../index.ts';

let cluster: FakeCluster;
/** The time by which the network delays each answer. */
let delayMs: number;
/** The time for which the event loop is blocked before it reads an answer. */
let blockedMs: number;
let kv: KvClient;
let values: Keyspace;

beforeEach(() => {
  cluster = new FakeCluster();
  [delayMs, blockedMs] = [0, 0];
});

async function connect(): Promise<void> {
  const { ports, time } = cluster;
  const open: ClientPorts['transport']['open'] = (address, handlers) =>
    ports.transport.open(address, {
      ...handlers,
      received: (chunk) => {
        const copy = chunk.slice();
        time.set(delayMs, () => {
          time.stall(blockedMs);
          handlers.received(copy);
        });
      },
    });
  kv = await cluster.settle(connectWith({ ...ports, transport: { open } }, 'kv://127.0.0.1:7400'));
  values = kv.keyspace();
}

async function connectWhileBusy(): Promise<void> {
  blockedMs = 30;
  await connect();
  blockedMs = 0;
  await cluster.time.pass(1000);
}

/** Returns by how much the timestamp of a write lies before the moment of its call. */
async function lagOfWrite(): Promise<number> {
  const calledAt = cluster.time.clock.wallMs();
  return calledAt - parseVersion((await cluster.settle(values.delete('a'))).version).ms;
}

const questions = (): number => cluster.nodes.flatMap((node) => node.got('topology-request')).length;

describe('a client whose reading of the time may be late', () => {
  it('asks for the time before its first write', async () => {
    await connectWhileBusy();
    expect(await lagOfWrite()).toBeLessThanOrEqual(0);
    expect(questions()).toBe(2);
  });

  it('asks again after a pause if its event loop was busy, but not before each write of a series', async () => {
    blockedMs = 30;
    await connect();
    for (let write = 0; write < 5; write++) await lagOfWrite();
    expect(questions()).toBe(2);
    blockedMs = 0;
    await cluster.time.pass(1000);
    expect(await lagOfWrite()).toBeLessThanOrEqual(0);
  });

  it.each([5, 150])('needs no further round trip once it is warm, if answers take %i ms longer', async (delay) => {
    delayMs = delay;
    await connect();
    await lagOfWrite();
    for (let write = 0; write < 5; write++) {
      await cluster.time.pass(10_000);
      const calledAt = cluster.time.now;
      expect(await lagOfWrite()).toBeLessThanOrEqual(delay + 1);
      expect(cluster.time.now - calledAt).toBe(delay + 2);
    }
  });

  it('does not ask if its first reading was prompt', async () => {
    await connect();
    await lagOfWrite();
    expect(questions()).toBe(1);
  });

  it.each([
    ['a minute of silence', () => cluster.time.pass(61_000)],
    ['its wall clock was set ahead', () => void (cluster.time.wallAheadMs += 300)],
  ])('asks after %s', async (_cause, spoil) => {
    await connect();
    await spoil();
    await lagOfWrite();
    expect(questions()).toBe(2);
  });

  it('lets reads pass, and keeps the call order of the writes that wait', async () => {
    await connectWhileBusy();
    await cluster.settle(values.get('a'));
    expect(questions()).toBe(1);
    await connectWhileBusy();
    const writes = [5000, 5000, 4].map((timeoutMs) => values.set('a', 1, { timeoutMs }).catch(() => undefined));
    await cluster.settle(Promise.all(writes));
    const versions = cluster.nodes.flatMap((node) => node.got('put').map(({ version }) => version!));
    expect(versions).toHaveLength(3);
    expect(versions).toEqual(versions.toSorted(compareVersions));
  });

  it('asks another node if the first one is frozen', async () => {
    await connectWhileBusy();
    cluster.node(0).isDumb = true;
    expect(await lagOfWrite()).toBeLessThanOrEqual(0);
  });

  it.each(['ABORTED', 'CLOSED'])('rejects a write that waits with %s at once', async (code) => {
    await connectWhileBusy();
    for (const node of cluster.nodes) node.isDumb = true;
    const abort = new AbortController();
    const write = values.set('a', 1, { signal: abort.signal });
    const endsAt = cluster.time.now + 10;
    cluster.time.set(10, () => (code === 'ABORTED' ? abort.abort() : void kv.close()));
    expect(await cluster.failure(write)).toMatchObject({ code, outcome: 'rejected' });
    expect(cluster.time.now).toBe(endsAt);
  });
});
