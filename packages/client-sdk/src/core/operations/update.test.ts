import type { Version } from '@kv/quorum';
import { type Change, encodeRecordMeta, type Message } from '@kv/wire';
import { beforeEach, describe, expect, it } from 'vitest';
import { found } from '../../testing/fake-answers.ts';
import { FakeCluster } from '../../testing/fake-cluster.ts';
import type { KvClient } from '../api/client.ts';

let cluster: FakeCluster;
let kv: KvClient;

beforeEach(async () => {
  cluster = new FakeCluster();
  const [first] = cluster.topology().keyspaces;
  cluster.further.push({ ...first!, id: 2, name: 'locks', mode: 'strong', sloppy: false, ttlMs: 60_000 });
  cluster.further.push({ ...first!, id: 3, name: 'carts', conflict: 'siblings', sloppy: false });
  kv = await cluster.connect();
});

const version = (ms: number): Version => ({ ms, counter: 0, actor: 'a'.repeat(32) });
const encoder = new TextEncoder();

/** Serves a strong key that holds a number and expires at `deadline`. */
function serveCounter(deadline?: number): { count: () => number; changes: Change[] } {
  let current = 0;
  let life = deadline;
  const changes: Change[] = [];
  cluster.everywhere((message) => {
    const receipt = cluster.receipt(2, 2);
    const value = encoder.encode(`${current}`);
    const fields = {
      version: version(current + 1),
      codec: 0,
      rawLength: value.length,
      contentType: 'application/json',
    };
    const meta = encodeRecordMeta({ kind: 'value', ...fields, ...(life !== undefined && { deadline: life }) });
    if (message.type === 'get') return { type: 'get-reply', found: 'found', meta, value, receipt };
    if (message.type !== 'change' || message.to.type !== 'put') return 'silence';
    const { condition, operation, to } = message;
    changes.push(message);
    if (condition.type === 'version' && condition.version.ms !== current + 1) {
      const told = { version: version(current + 1), current: { meta, value } };
      return { type: 'change-reply', outcome: 'conflict', ...told, receipt };
    }
    current = Number(new TextDecoder().decode(to.value));
    life = to.ttlMs === undefined || to.ttlMs === 0 ? undefined : (operation?.ms ?? 0) + to.ttlMs;
    return { type: 'change-reply', outcome: 'applied', version: version(current + 1), receipt };
  });
  return { count: () => current, changes };
}

const add = (current: unknown): number => Number(current) + 1;

describe('updates of one client for one key', () => {
  it('run one at a time, so each succeeds at its first attempt', async () => {
    const counter = serveCounter();
    const locks = kv.keyspace('locks');
    await cluster.settle(Promise.all(Array.from({ length: 100 }, () => locks.update('n', add))));
    expect(counter.count()).toBe(100);
    expect(counter.changes).toHaveLength(100);
  });

  it('continue after an update that fails, is aborted or never ends', async () => {
    const counter = serveCounter();
    const locks = kv.keyspace('locks');
    const broken = locks.update('n', () => Promise.reject(new Error('broken')));
    const endless = locks.update('n', () => new Promise(() => undefined), { timeoutMs: 300 });
    const abort = new AbortController();
    const aborted = locks.update('n', add, { signal: abort.signal });
    const late = locks.update('n', add, { timeoutMs: 100 });
    const last = locks.update('n', add);
    cluster.time.set(10, () => abort.abort());
    await expect(cluster.settle(broken)).rejects.toThrow('broken');
    expect(await cluster.failure(aborted)).toMatchObject({ code: 'ABORTED', outcome: 'rejected' });
    expect(await cluster.failure(late)).toMatchObject({ code: 'TIMEOUT', outcome: 'rejected' });
    expect(await cluster.failure(endless)).toMatchObject({ code: 'TIMEOUT', outcome: 'rejected' });
    expect((await cluster.settle(last)).outcome).toBe('applied');
    expect(counter.count()).toBe(1);
  });
});

describe('an update', () => {
  it('keeps the deadline of the value, or its lack of one, unless it is given a time to live', async () => {
    const deadline = Math.trunc(cluster.time.clock.wallMs()) + 5000;
    const locks = kv.keyspace('locks');
    const expiring = serveCounter(deadline);
    const lives = (change: Change | undefined): number | undefined => {
      const ttlMs = change?.to.type === 'put' ? change.to.ttlMs : undefined;
      return ttlMs === undefined || ttlMs === 0 ? ttlMs : (change?.operation?.ms ?? 0) + ttlMs;
    };
    await cluster.settle(locks.update('n', add));
    await cluster.time.pass(1000);
    await cluster.settle(locks.update('n', add));
    await cluster.settle(locks.update('n', add, { ttlMs: 0 }));
    await cluster.settle(locks.update('n', add));
    expect(expiring.changes.map(lives)).toEqual([deadline, deadline, 0, 0]);
  });

  it('stops if its signal aborts before a retry, and does not call its function again', async () => {
    const abort = new AbortController();
    cluster.everywhere((message) => {
      const receipt = cluster.receipt(2, 2);
      if (message.type === 'get') return { type: 'get-reply', found: 'absent', receipt };
      // Aborts right after the answer arrives.
      cluster.time.set(1, () => cluster.time.set(0, () => abort.abort()));
      return { type: 'change-reply', outcome: 'conflict', receipt };
    });
    let times = 0;
    const updated = kv.keyspace('locks').update('n', () => (times += 1), { signal: abort.signal });
    expect(await cluster.failure(updated)).toMatchObject({ code: 'ABORTED', outcome: 'rejected' });
    expect(times).toBe(1);
  });

  it('reads again after too-many-siblings, and replaces all siblings', async () => {
    let siblings = ['a', 'b'];
    let writes = 0;
    const seen: unknown[] = [];
    cluster.everywhere((message: Message) => {
      const receipt = cluster.receipt(2, 2);
      if (message.type === 'get-siblings') {
        const stored = siblings.map((text, index) => {
          const value = encoder.encode(text);
          return { version: version(index + 1), contentType: 'text/plain', codec: 0, rawLength: value.length, value };
        });
        return { type: 'siblings', siblings: stored, context: Uint8Array.of(siblings.length), receipt };
      }
      writes += 1;
      if (writes > 1) return { type: 'write-reply', outcome: 'applied', version: version(9), certain: true, receipt };
      siblings = ['a', 'b', 'c'];
      const reason = 'too-many-siblings';
      return { type: 'write-reply', outcome: 'rejected', reason, version: version(9), certain: true, receipt };
    });
    const carts = kv.keyspace<string>('carts', { resolve: (all) => all.join('') });
    const result = await cluster.settle(carts.update('k', (all) => (seen.push(all), `${all}!`)));
    expect(result.outcome).toBe('applied');
    expect(seen).toEqual(['ab', 'abc']);
  });
});

describe('a writer of a busy key', () => {
  it.each(['update', 'touch'] as const)(
    'asks for priority with wantsTurn when its %s keeps getting conflicts',
    async (method) => {
      const locks = (await cluster.connect()).keyspace('locks');
      const read = found(cluster, 'text/plain', encoder.encode('1'));
      let hasTurn = false;
      cluster.everywhere((message, node) => {
        if (message.type !== 'change') return read(message, node);
        const outcome = hasTurn ? 'applied' : 'conflict';
        hasTurn = message.wantsTurn === true;
        return { type: 'change-reply', outcome, version: version(1), receipt: cluster.receipt(2, 2) };
      });
      await cluster.settle<unknown>(method === 'touch' ? locks.touch('n') : locks.update('n', add));
      expect(cluster.nodes.flatMap((node) => node.got('change'))).toHaveLength(3);
    },
  );

  it.each([
    [3, 'waited behind other changes'],
    [1, "needed 2 of the key's owners to agree, got 1"],
  ])(
    'gets a timeout message that names the owners as the cause only if too few of them answered (%i)',
    async (got, message) => {
      const receipt = cluster.receipt(2, got);
      cluster.everywhere(() => ({ type: 'change-reply', outcome: 'unavailable', reason: 'deadline', receipt }));
      expect((await cluster.failure(kv.keyspace('locks').set('n', 1))).message).toContain(message);
    },
  );
});
