// @module-tag thorough
import { setImmediate as turn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { CrashableFileSystem, seededRandom } from '../../contract/index.ts';
import { ManualClock } from '../../testing/manual-clock.ts';
import { bytes, isSettled, openOn, type StoreOverrides } from '../../testing/store.ts';
import type { CompactionProgress } from '../options/compaction-progress.ts';
import type { StorageEngine } from '../storage-engine.ts';

const MIB = 1024 * 1024;
const COUNT = 200;
const VALUE = new Uint8Array(MIB / 16);
const TICK_MS = 50;

const key = (number: number): Uint8Array => bytes(`key${1000 + number}`);

/** Issues 50 reads. Called in each tick, that makes 1,000 reads a second. */
const manyReads = (engine: StorageEngine) => Promise.all(Array.from({ length: 50 }, async () => engine.get(key(1))));

/** A store of 12.5 MiB. */
async function loaded(overrides: StoreOverrides = {}) {
  const clock = new ManualClock();
  const work = { bytes: 0, ofJob: 0 };
  const onCompaction = ({ stage, bytesRead, bytesWritten }: CompactionProgress): void => {
    if (stage !== 'begun') work.bytes += bytesRead + bytesWritten - work.ofJob;
    work.ofJob = bytesRead + bytesWritten;
  };
  const options = { memtableBytes: MIB, durability: 'none', onCompaction } as const;
  const engine = await openOn(new CrashableFileSystem(), options, { clock, ...overrides });
  for (let number = 0; number < COUNT; number++) await engine.put(key(number), VALUE);
  await engine.flush();
  await engine.settled();
  /** Returns the MiB that compactions read and write during one tick. */
  const tick = async (request: () => unknown): Promise<number> => {
    const before = work.bytes;
    clock.advance(TICK_MS);
    await request();
    await turn();
    return (work.bytes - before) / MIB;
  };
  return { engine, tick, close: () => clock.until(engine.close()) };
}

/** Drops every tenth key, and ticks until the live values begin to move. */
async function reclaiming(
  request: (store: Awaited<ReturnType<typeof loaded>>) => unknown,
  freeBytes = Infinity,
  isCpuBusy = true,
) {
  let free = Infinity;
  const store = await loaded({ freeBytes: () => free, isCpuBusy: () => isCpuBusy });
  const starts = Array.from({ length: COUNT / 10 }, (_, i) => 10 * i);
  await store.engine.batch(starts.map((start) => ({ type: 'delete-range', from: key(start), to: key(start + 1) })));
  free = freeBytes;
  let firstMib = 0;
  while (firstMib < 0.2) firstMib = await store.tick(() => request(store));
  return { ...store, firstMib };
}

describe('the pace of compactions', () => {
  it('keeps up with steady overwrites, without bursts', async () => {
    const { engine, tick, close } = await loaded();
    const { slowdowns, stops } = engine.stats();
    const random = seededRandom(1);
    const mibByTick: number[] = [];
    for (let i = 0; i < 2 * COUNT; i++) {
      mibByTick.push(await tick(() => engine.put(key(Math.floor(random() * COUNT)), VALUE)));
    }
    expect(mibByTick.reduce((sum, mib) => sum + mib)).toBeGreaterThan(25);
    expect(Math.max(...mibByTick)).toBeLessThan(2);
    expect(engine.stats().valueBytes / (COUNT * VALUE.length)).toBeLessThan(2);
    expect(engine.stats()).toMatchObject({ slowdowns, stops });
    await close();
  });

  it('is low while reads keep the CPU busy, and unlimited soon after they stop', async () => {
    const { engine, tick, close } = await reclaiming(({ engine }) => manyReads(engine));
    let mib = 0;
    for (let i = 0; i < 1000 / TICK_MS; i++) mib += await tick(() => manyReads(engine));
    expect(mib).toBeGreaterThan(0.7);
    // The last 256 KiB of each step are not paced. That is a large share here, because a small store has short steps.
    expect(mib).toBeLessThan(3);
    expect(engine.stats().compactionUnderWay).toBeDefined();
    const background = () => engine.get(key(1), undefined, { background: true });
    const afterwards: number[] = [];
    for (let i = 0; i < 1000 / TICK_MS; i++) afterwards.push(await tick(background));
    expect(Math.max(...afterwards)).toBeGreaterThan(2);
    await close();
  });

  it('is high while there are only a few reads', async () => {
    const { engine, tick, close } = await reclaiming(({ engine }) => engine.get(key(1)));
    let mib = 0;
    for (let i = 0; i < 1000 / TICK_MS; i++) mib += await tick(() => engine.get(key(1)));
    expect(mib).toBeGreaterThan(12);
    await close();
  });

  it('is high during many cached reads, if the CPU is not busy', async () => {
    const { engine, tick, close } = await reclaiming(({ engine }) => manyReads(engine), Infinity, false);
    let mib = 0;
    for (let i = 0; i < 1000 / TICK_MS; i++) mib += await tick(() => manyReads(engine));
    expect(mib).toBeGreaterThan(12);
    await close();
  });

  it('is unlimited while a caller waits for the compaction', async () => {
    const { engine, tick, close } = await reclaiming(({ engine }) => manyReads(engine));
    const settled = engine.settled();
    const mibByTick: number[] = [];
    while (!(await isSettled(settled))) mibByTick.push(await tick(() => manyReads(engine)));
    expect(Math.max(...mibByTick)).toBeGreaterThan(2);
    await close();
  });

  it('is unlimited while disk space is short', async () => {
    const { firstMib, close } = await reclaiming(({ engine }) => manyReads(engine), 50 * MIB);
    expect(firstMib).toBeGreaterThan(10);
    await close();
  });
});
