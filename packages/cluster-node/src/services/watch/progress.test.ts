/** A job that takes some changes in each run, and continues from its last cursor. */
// @module-tag thorough
import { afterEach, expect, it } from 'vitest';
import { TestMirror } from '../../testing/test-mirror.ts';
import { a, asIfLarge, cluster, start } from '../../testing/watched-cluster.ts';

const changesKeptMs = 3_600_000;
const [count, perRun] = [160, 20];
afterEach(() => cluster.close());

async function writeAll(keyspace: string, bytes: number) {
  for (let from = 0; from < count; from += 20) {
    const keys = Array.from({ length: 20 }, (_, index) => `k${from + index}`);
    const text = 'x'.repeat(bytes);
    await Promise.all(
      keys.map((key) =>
        keyspace === 'strong' ? cluster.change(a, key, text) : cluster.put(a, key, text, { keyspace }),
      ),
    );
  }
}

/** Returns the number of runs. A run that stops inside a reply keeps the cursor of the reply before. */
async function runsToGetAll(keyspace: string, first: Uint8Array | undefined): Promise<number> {
  const seen = new Set<string>();
  let [cursor, runs] = [first, 0];
  for (; seen.size < count && runs < 100; runs += 1) {
    const job = Object.assign(new TestMirror(cluster, keyspace), { cursor });
    for (let left = perRun; left > 0 && seen.size < count;) {
      const { states } = await job.poll(cluster.members[runs % cluster.members.length]!, 2000);
      for (const { key } of states.slice(0, left)) seen.add(Buffer.from(key).toString());
      if (states.length <= left) ({ cursor } = job);
      left -= states.length;
    }
  }
  return runs;
}

it.each([
  ['default', 10, {}],
  ['default', 20_000, {}],
  ['default', 10, asIfLarge],
  ['strong', 10, {}],
  ['siblings', 10, {}],
])(
  'keeps half of its work in the listing and in the journals of %s, with values of %i bytes',
  async (keyspace, bytes, settings) => {
    const keyspaces = [
      { name: 'strong', replicas: 3, mode: 'strong', changesKeptMs },
      { name: 'siblings', replicas: 3, conflict: 'siblings', changesKeptMs },
    ] as const;
    await start({ ...settings, members: 5, keyspaces });
    const { cursor } = await new TestMirror(cluster, keyspace).catchUp(a);
    await writeAll(keyspace, bytes);
    await cluster.elapse(1000);
    for (const first of [undefined, cursor])
      expect(await runsToGetAll(keyspace, first)).toBeLessThanOrEqual((2 * count) / perRun);
  },
);

it('gets small replies after a quiet time too', async () => {
  await start();
  const mirror = await new TestMirror(cluster).catchUp(a);
  for (let poll = 0; poll < 12; poll += 1) await mirror.poll(a);
  await writeAll('default', 1);
  const sizes: number[] = [];
  while (sizes.length < 5) sizes.push((await mirror.poll(a)).states.length);
  expect(sizes).toEqual([1, 2, 4, 8, 16]);
});

it('gets past the last key of a listing with one change in each run', async () => {
  await start();
  for (const key of ['{tag}/1', '{tag}/2']) await cluster.put(a, key, '1');
  let { cursor } = await new TestMirror(cluster, 'default', '{tag}/').poll(a);
  const seen: string[][] = [];
  while (seen.length < 3) {
    const job = Object.assign(new TestMirror(cluster, 'default', '{tag}/'), { cursor });
    ({ cursor } = await job.poll(a));
    seen.push(job.seen);
  }
  expect(seen).toEqual([['{tag}/1=1'], ['{tag}/2=1'], ['synced']]);
});

it('gets each change at most about twice at a local level, although the other data centre has logged it too', async () => {
  const local = { readLevel: 'local-quorum', writeLevel: 'quorum' } as const;
  const dataCentres = ['paris', 'paris', 'berlin', 'berlin'];
  await start({ members: 4, dataCentres, defaultKeyspace: { replicas: { paris: 2, berlin: 2 }, ...local } });
  let { cursor } = await new TestMirror(cluster).catchUp(a);
  await writeAll('default', 1);
  await cluster.elapse(1000);
  const taken: string[] = [];
  for (let isDone = false; !isDone && taken.length <= 4 * count;) {
    const job = Object.assign(new TestMirror(cluster), { cursor });
    while (!isDone && job.seen.length < perRun) {
      isDone = (await job.poll(a, 2000)).states.length === 0;
      if (job.seen.length <= perRun) ({ cursor } = job);
    }
    taken.push(...job.seen.slice(0, perRun));
  }
  expect(new Set(taken).size).toBe(count);
  expect(taken.length).toBeLessThanOrEqual(2 * count);
});
