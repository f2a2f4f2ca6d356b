import { ClusterNode } from '@kv/cluster-node';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { type EmbeddedKv, openKv } from './index.ts';

let kv: EmbeddedKv;

beforeEach(async () => {
  kv = await openKv({ timeoutMs: 60_000 });
  await kv.keyspaces.create('strong', { mode: 'strong' });
});
afterEach(() => kv.close());

describe.each(['default', 'strong'])('a get of a store with one node, in the keyspace %s,', (name) => {
  it('sends no frame, and gives the same entry as a get behind another request', async () => {
    const values = kv.keyspace(name);
    await values.set('a', { n: 1 }, { ttlMs: 3_600_000 });
    const serve = vi.spyOn(ClusterNode.prototype, 'serve');
    const timeless = (entries: unknown): unknown =>
      JSON.parse(JSON.stringify(entries, (field, value: unknown) => (field === 'latencyMs' ? typeof value : value)));
    // A get takes the link if a ping of the client happens to be on its way.
    const direct = await vi.waitFor(async () => {
      serve.mockClear();
      const entries = [await values.getEntry('a'), await values.getEntry('absent')];
      expect(serve).not.toHaveBeenCalled();
      return entries;
    });
    const [, ...framed] = await Promise.all([values.set('b', 1), values.getEntry('a'), values.getEntry('absent')]);
    expect(serve.mock.calls.length).toBeGreaterThanOrEqual(3);
    expect(timeless(direct)).toEqual(timeless(framed));
  });

  it('returns a copy, also of raw bytes', async () => {
    const values = kv.keyspace(name, { raw: true });
    await values.set('a', Uint8Array.of(1));
    (await values.get('a'))?.fill(2);
    expect(await values.get('a')).toEqual(Uint8Array.of(1));
  });

  it('lets timers run while a loop repeats it', async () => {
    let isDue = false;
    setTimeout(() => (isDue = true), 5);
    let gets = 0;
    for (; !isDue && gets < 100_000; gets += 1) await kv.keyspace(name).get('a');
    expect(gets).toBeLessThan(100_000);
  });

  it('is answered for each of 4,000 callers', { tags: 'thorough' }, async () => {
    const values = kv.keyspace(name);
    await values.set('a', 1);
    expect(new Set(await Promise.all(Array.from({ length: 4000 }, () => values.get('a'))))).toEqual(new Set([1]));
  });

  it('fails if its signal is aborted or the node is stopped, and works after a restart', async () => {
    const values = kv.keyspace(name);
    await values.set('a', 1);
    await expect(values.get('a', { signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'ABORTED' });
    await kv.node(1).stop();
    await expect(values.get('a', { timeoutMs: 50 })).rejects.toMatchObject({ name: 'KvError' });
    await kv.node(1).start();
    expect(await values.get('a')).toBe(1);
  });

  it('is reported with its node and one attempt', async () => {
    const reports: unknown[] = [];
    kv.observe({ call: (report) => void reports.push(report) });
    await kv.keyspace(name).get('a');
    expect(reports).toMatchObject([{ operation: 'get', keyspace: name, nodes: [kv.node(1).name], attempts: 1 }]);
  });
});
