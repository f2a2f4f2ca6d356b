// @module-tag thorough
import { beforeEach, describe, expect, it } from 'vitest';
import { found, putVersions, refuse, writeReply } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import type { Keyspace } from '../api/keyspace.ts';
import type { KvError } from '../values/errors.ts';

let cluster: FakeCluster;
let values: Keyspace;

beforeEach(async () => {
  cluster = new FakeCluster();
  const kv = await cluster.connect();
  values = kv.keyspace();
  cluster.everywhere(writeReply(cluster, 'applied'));
});

/** A value so large that only four fit into the send window of one connection. */
const large = new Uint8Array(2 * 1024 * 1024);

async function outcomes(calls: readonly Promise<unknown>[]): Promise<Record<string, number>> {
  const counted: Record<string, number> = {};
  for (const call of await cluster.settle(Promise.allSettled(calls))) {
    const name = call.status === 'fulfilled' ? 'done' : (call.reason as KvError).code;
    counted[name] = (counted[name] ?? 0) + 1;
  }
  return counted;
}

describe('many calls at once', () => {
  it('all succeed although together they take longer than the default timeout', async () => {
    for (const node of cluster.nodes) node.worksForMs = 2000;
    const startedAt = cluster.time.now;
    expect(await outcomes(Array.from({ length: 60 }, (_, n) => values.set(`${n}`, large)))).toEqual({ done: 60 });
    expect(cluster.time.now - startedAt).toBeGreaterThan(8000);
  });

  it('do not reach their default timeout because the program blocked before they were sent', async () => {
    for (const node of cluster.nodes) node.worksForMs = 3000;
    const call = values.set('a', 1);
    await Promise.resolve();
    cluster.time.stall(4000);
    expect((await cluster.settle(call)).outcome).toBe('applied');
  });

  it('with explicit timeouts count the time in the queue, and fail as BUSY if they were not sent', async () => {
    for (const node of cluster.nodes) node.worksForMs = 2000;
    const calls = Array.from({ length: 60 }, (_, n) => values.set(`${n}`, large, { timeoutMs: 5000 }));
    const { done = 0, BUSY: busy = 0 } = await outcomes(calls);
    expect(done + busy).toBe(60);
    expect(busy).toBeGreaterThan(10);
  });

  it('are not sent if they would most likely be answered too late', async () => {
    cluster.everywhere(found(cluster, 'application/octet-stream', Uint8Array.of(1)));
    for (const node of cluster.nodes) node.worksForMs = 400;
    const calls = Array.from({ length: 400 }, (_, n) => values.get(`${n}`, { timeoutMs: 1000 }));
    const { done = 0, BUSY: busy = 0 } = await outcomes(calls);
    expect(done + busy).toBe(400);
    expect(busy).toBeGreaterThan(100);
  });

  it('with maxBacklogMs all succeed as one burst, but a later call with maxBacklogMs gets BUSY during the backlog', async () => {
    for (const node of cluster.nodes) node.worksForMs = 2000;
    const options = { [Symbol.for('kv.maxBacklogMs')]: 1000 };
    const burst = Array.from({ length: 12 }, (_, n) => values.set(`${n}`, large, options));
    await cluster.time.pass(1500);
    expect(await cluster.failure(values.set('late', 1, options))).toMatchObject({ code: 'BUSY', outcome: 'rejected' });
    expect(await outcomes([...burst, values.set('patient', 1)])).toEqual({ done: 13 });
  });

  it('with a backlog limit keep their latency low in a lasting overload', async () => {
    for (const node of cluster.nodes) node.worksForMs = 300;
    const options = { [Symbol.for('kv.maxBacklogMs')]: 1000 };
    const latencies: number[] = [];
    const calls = [];
    for (let n = 0; n < 1500; n++) {
      const at = cluster.time.now;
      const record = () => n > 500 && latencies.push(cluster.time.now - at);
      calls.push(values.set(`${n}`, large, options).then(record));
      calls.at(-1)!.catch(() => undefined);
      await cluster.time.pass(10);
    }
    await outcomes(calls);
    expect(latencies.length).toBeGreaterThan(80);
    expect(Math.max(...latencies)).toBeLessThan(1500);
    expect(await outcomes(Array.from({ length: 30 }, () => values.set('burst', large, options)))).toEqual({ done: 30 });
  });

  it('are refused early during a lasting overload unless they may wait longer, and succeed again after the overload', async () => {
    for (const node of cluster.nodes) node.worksForMs = 300;
    const ends: { code: string; ms: number }[] = [];
    const offer = async (count: number) => {
      for (let n = 0; n < count; n++) {
        const at = cluster.time.now;
        void values
          .set(`${n}`, n, { timeoutMs: 1000 })
          .then(
            () => 'done',
            (error: KvError) => `${error.code} ${error.outcome}`,
          )
          .then((code) => ends.push({ code, ms: cluster.time.now - at }));
        await cluster.time.pass(2);
      }
    };
    await offer(1000);
    ends.length = 0;
    await offer(1000);
    expect(new Set(ends.map(({ code }) => code))).toEqual(new Set(['done', 'BUSY rejected']));
    // With 16 requests in flight, about 106 calls can finish within 2 s.
    expect(ends.filter(({ code }) => code === 'done').length).toBeGreaterThan(95);
    expect(ends.filter(({ code, ms }) => code !== 'done' && ms > 125).length).toBeLessThan(50);
    expect(await outcomes([values.set('a', 1), values.set('b', 1, { timeoutMs: 5000 })])).toEqual({ done: 2 });

    await cluster.time.pass(2000);
    const burst = Array.from({ length: 32 }, (_, n) => values.set(`${n}`, n, { timeoutMs: 1000 }));
    expect(await outcomes(burst)).toEqual({ done: 32 });
  });

  it('all succeed again soon after a stall, if there are few callers', async () => {
    for (const node of cluster.nodes) node.worksForMs = 300;
    const [startedAt, refusedAt] = [cluster.time.now, [] as number[]];
    const keepCalling = async (key: string) => {
      while (cluster.time.now < startedAt + 12_000)
        await values.set(key, 1, { timeoutMs: 1400 }).catch(() => refusedAt.push(cluster.time.now - startedAt));
    };
    const callers = Promise.all(Array.from({ length: 40 }, (_, n) => keepCalling(`${n}`)));
    await cluster.time.pass(3000);
    cluster.time.stall(800);
    await cluster.settle(callers);
    expect(refusedAt.length).toBeGreaterThan(0);
    expect(Math.max(...refusedAt)).toBeLessThan(9500);
  });

  it('do not block the event loop, although their callers retry each refusal at once', async () => {
    for (const node of cluster.nodes) node.worksForMs = 300;
    let tries = 0;
    const insist = async (key: string) => {
      while (tries++ < 100_000 && !(await values.set(key, 1, { timeoutMs: 1000 }).catch(() => false)));
    };
    await cluster.settle(Promise.all(Array.from({ length: 300 }, (_, n) => insist(`${n}`))));
    expect(tries).toBeLessThan(10_000);
  });

  it('do not delay a later read behind all queued writes', async () => {
    const fake = new FakeCluster();
    const keyspace = (await fake.connect()).keyspace();
    let written = 0;
    const writes = Promise.all(
      Array.from({ length: 300 }, (_, n) => keyspace.set(`${n}`, 1).then(() => (written += 1))),
    );
    await fake.settle(keyspace.get('a'));
    expect(written).toBeLessThan(200);
    await fake.settle(writes);
  });

  it('fail as BUSY instead of being sent too late after the program was blocked', async () => {
    for (const node of cluster.nodes) node.worksForMs = 100;
    const calls = Array.from({ length: 100 }, (_, n) => values.set(`${n}`, n, { timeoutMs: 1000 }));
    await cluster.time.pass(50);
    cluster.time.stall(900);
    expect(await outcomes(calls)).toEqual({ done: 64, BUSY: 36 });
  });

  it('wait at most a minute for busy nodes before their default timeout starts to run', async () => {
    cluster.everywhere(refuse('BUSY'));
    const startedAt = cluster.time.now;
    expect(await cluster.failure(values.set('a', 1))).toMatchObject({ code: 'BUSY', outcome: 'rejected' });
    expect(cluster.time.now - startedAt).toBeGreaterThanOrEqual(60_000);
    expect(cluster.time.now - startedAt).toBeLessThanOrEqual(65_000);
  });

  it('do not time out as long as the send queue advances', async () => {
    for (const node of cluster.nodes) node.worksForMs = 2000;
    const startedAt = cluster.time.now;
    expect(await outcomes(Array.from({ length: 1000 }, (_, n) => values.set(`${n}`, n)))).toEqual({ done: 1000 });
    expect(cluster.time.now - startedAt).toBeGreaterThan(100_000);
  });

  it('queue in the client after BUSY, and each retried write keeps its version', async () => {
    // The nodes together do 100 writes a second.
    const [written, busy] = [writeReply(cluster, 'applied'), refuse('BUSY')];
    await outcomes(Array.from({ length: 2000 }, (_, n) => values.set(`${n}`, n)));
    let [freeAt, refusals] = [cluster.time.now, 0];
    const versions = new Set<string>();
    cluster.everywhere((message, node) => {
      const waitMs = Math.max(0, freeAt - cluster.time.now);
      versions.add(JSON.stringify('version' in message && message.version));
      node.worksForMs = Math.min(waitMs, 750);
      if (waitMs > 750) refusals += 1;
      else freeAt = cluster.time.now + waitMs + 10;
      return (waitMs > 750 ? busy : written)(message, node);
    });
    const startedAt = cluster.time.now;
    expect(await outcomes(Array.from({ length: 3000 }, (_, n) => values.set(`${n}`, n)))).toEqual({ done: 3000 });
    expect(cluster.time.now - startedAt).toBeLessThan(1.1 * 30_000);
    // The send limit starts at 1,024 and halves repeatedly, which alone causes up to 2,048 refusals.
    expect(refusals).toBeLessThan(2500);
    expect(versions.size).toBe(3000);
  });

  it('all fail over from a frozen node soon, although the hedge budget is used up', async () => {
    await outcomes(Array.from({ length: 500 }, (_, n) => values.set(`${n}`, n)));
    cluster.node(0).isDumb = true;
    const startedAt = cluster.time.now;
    expect(await outcomes(Array.from({ length: 300 }, (_, n) => values.set(`${n}`, n)))).toEqual({ done: 300 });
    expect(cluster.time.now - startedAt).toBeLessThan(300);
  });

  it('are not sent twice if they are atomic changes and the first answer of each node is slow', async () => {
    cluster.further.push({ ...cluster.topology().keyspaces[0]!, id: 2, name: 'strong', mode: 'strong', sloppy: false });
    const strong = (await cluster.connect()).keyspace('strong');
    for (const node of cluster.nodes) node.worksForMs = 120;
    cluster.everywhere(refuse('FORBIDDEN'));
    const changes = Array.from({ length: 60 }, (_, n) => strong.atomic().set(`a${n}`, 1).set(`b${n}`, 1).commit());
    expect(await outcomes(changes)).toEqual({ FORBIDDEN: 60 });
    expect(cluster.nodes.flatMap((node) => node.got('atomic-change'))).toHaveLength(60);
  });

  it('fail over from a frozen node once the next node has answered a ping, if they are atomic changes', async () => {
    cluster.further.push({ ...cluster.topology().keyspaces[0]!, id: 2, name: 'strong', mode: 'strong', sloppy: false });
    const strong = (await cluster.connect()).keyspace('strong');
    cluster.everywhere(refuse('FORBIDDEN'));
    const change = () => strong.atomic().set('a', 1).set('b', 1).commit();
    await outcomes([change()]);
    cluster.nodes.find((node) => node.got('atomic-change').length > 0)!.isDumb = true;
    change().catch(() => undefined);
    await cluster.time.pass(250);
    expect(cluster.nodes.filter((node) => node.got('atomic-change').length > 0)).toHaveLength(2);
  });

  it('keep retrying a write with an unknown outcome beyond the default timeout, while the nodes refuse other calls as busy', async () => {
    const [written, busy] = [writeReply(cluster, 'applied'), refuse('BUSY')];
    const busyUntil = cluster.time.now + 12_000;
    cluster.everywhere((message, node) => {
      if (cluster.time.now >= busyUntil) return written(message, node);
      return 'key' in message && message.key.length > 1
        ? busy(message, node)
        : writeReply(cluster, 'unknown')(message, node);
    });
    expect(await outcomes([values.set('a', 1), values.set('other', 1)])).toEqual({ done: 2 });
  });

  it('are not hedged during two seconds of silence, if the nodes recently refused calls as busy', async () => {
    const [written, busy] = [writeReply(cluster, 'applied'), refuse('BUSY')];
    cluster.everywhere(busy);
    await outcomes([values.set('a', 1, { timeoutMs: 100 })]);
    cluster.everywhere(written);
    for (const node of cluster.nodes) node.worksForMs = 2000;
    const before = putVersions(cluster).length;
    const call = values.set('b', 1);
    await cluster.time.pass(10);
    for (const node of cluster.nodes) node.isDumb = true;
    expect(await outcomes([call])).toEqual({ done: 1 });
    expect(putVersions(cluster)).toHaveLength(before + 1);
  });

  it.each([0, 160])('leave a frozen node within a second after BUSY, if the others take %i ms', async (ms) => {
    const written = writeReply(cluster, 'applied');
    await outcomes([values.set('a', 1)]);
    const owner = cluster.nodes.find((node) => node.got('put').length > 0)!;
    cluster.everywhere(refuse('BUSY'));
    await outcomes([values.set('a', 1, { timeoutMs: 200 })]);
    cluster.everywhere(written);
    for (const node of cluster.nodes) node.worksForMs = ms;
    owner.isDumb = true;
    expect(await outcomes([values.set('a', 2, { timeoutMs: 1000 + ms })])).toEqual({ done: 1 });
  });

  it('do not fail over from a slow node that answers even its pings late', async () => {
    await outcomes([values.set('a', 1)]);
    for (const node of cluster.nodes) node.worksForMs = 240;
    await outcomes([values.set('a', 2)]);
    await cluster.settle(new Promise<void>((resume) => void cluster.time.set(3000, resume)));
    const asked = (): number => cluster.nodes.flatMap((node) => node.got('put')).length;
    const before = asked();
    await outcomes([values.set('a', 3)]);
    expect(asked() - before).toBe(1);
  });

  it('fail after about two timeouts at most if all nodes are silent', async () => {
    cluster.everywhere(() => 'silence');
    const startedAt = cluster.time.now;
    const { done } = await outcomes(Array.from({ length: 60 }, (_, n) => values.set(`${n}`, large)));
    expect(done).toBeUndefined();
    expect(cluster.time.now - startedAt).toBeLessThanOrEqual(10_200);
  });

  it('rarely hedge if all nodes are silent, because the nodes may be overloaded', async () => {
    cluster.everywhere(() => 'silence');
    for (let round = 0; round < 10; round += 1) {
      await outcomes(Array.from({ length: 30 }, (_, n) => values.get(`${n}`, { timeoutMs: 300 })));
    }
    expect(cluster.nodes.flatMap((node) => node.got('get')).length).toBeLessThanOrEqual(300 + 10 + 0.05 * 300);
  });

  it('get a lower send limit if most of them time out, however short the timeout is', async () => {
    cluster.everywhere(() => 'silence');
    const asked = (): number => cluster.nodes.flatMap((node) => node.got('get')).length;
    const rounds: number[] = [];
    for (let round = 0; round < 5; round += 1) {
      const before = asked();
      await outcomes(Array.from({ length: 200 }, (_, n) => values.get(`${n}`, { timeoutMs: 300 })));
      rounds.push(asked() - before);
    }
    expect(rounds[0]).toBeGreaterThanOrEqual(64);
    expect(rounds[4]).toBeLessThan(32);
  });

  it('keep a high send limit if writes are always slow, although reads are answered at once', async () => {
    const [empty, written] = [found(cluster, 'text/plain', new Uint8Array(0)), writeReply(cluster, 'applied')];
    cluster.everywhere((message, node) => {
      node.worksForMs = message.type === 'put' ? 300 : 0;
      return (message.type === 'put' ? written : empty)(message, node);
    });
    await outcomes(Array.from({ length: 20 }, (_, n) => values.get(`${n}`)));
    const startedAt = cluster.time.now;
    expect(await outcomes(Array.from({ length: 400 }, (_, n) => values.set(`${n}`, n)))).toEqual({ done: 400 });
    expect(cluster.time.now - startedAt).toBeLessThan(2000);
  });

  it('are stamped when they are sent, in call order for each key', async () => {
    for (const node of cluster.nodes) node.worksForMs = 2000;
    const calls = Array.from({ length: 30 }, () => values.set('a', large));
    const results = await cluster.settle(Promise.all(calls));
    const versions = results.map(({ version }) => version);
    expect(versions).toEqual(versions.toSorted());
    const stamped = putVersions(cluster).map((version) => version?.ms ?? 0);
    expect(Math.max(...stamped) - Math.min(...stamped)).toBeGreaterThan(4000);
  });

  it('fail with QUEUE_FULL if more than 256 MiB would wait, and the earlier calls succeed', async () => {
    const many = Array.from({ length: 150 }, (_, n) => values.set(`${n}`, large));
    const { done = 0, QUEUE_FULL: refused = 0 } = await outcomes(many);
    expect(done + refused).toBe(150);
    expect(done).toBeGreaterThanOrEqual(127);
    expect(done).toBeLessThanOrEqual(127 + 3 * 4);
  });
});
