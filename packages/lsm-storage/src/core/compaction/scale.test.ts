// @module-tag thorough
import { describe, expect, it } from 'vitest';
import { DatalessStore, type Shape } from '../../testing/dataless-store.ts';
import { soak } from '../../testing/soak.ts';
import { workingBytesOf } from './working-space.ts';

const MIB = 1024 * 1024;
const REFILLED_SHARE = 0.8;
const STORE_BYTES = [1e10, 1e11, 1e12];

interface Costs {
  /** For each phase, the bytes that flushes and compactions write for each byte given or freed. */
  readonly phases: Record<string, number>;
  readonly keysPerFreedByte: number;
}

/** Throws if the store gets stuck: if its plans do not end, or a step or a flush finds no disk space. */
function costsOf(bytes: number, shape: Shape): Costs {
  const store = new DatalessStore(shape);
  const costOf = (work: () => void, givenBytes?: number): number => {
    const { writtenBytes, bytes: before } = store;
    work();
    return (store.writtenBytes - writtenBytes) / (givenBytes ?? before - store.bytes);
  };
  const writeCostOf = (wantedBytes: number, keys: 'new' | 'existing'): number => {
    const givenBytes = Math.floor(wantedBytes / shape.memtableBytes) * shape.memtableBytes;
    return costOf(() => store.write(givenBytes, keys), givenBytes);
  };
  const load = writeCostOf(bytes, 'new');

  // A node refuses writes when only the working space is free.
  const lastBytes = bytes / 10;
  store.diskBytes = 1.1 * (store.bytes + workingBytesOf(store, shape.memtableBytes));
  const fill = writeCostOf(lastBytes, 'new');
  const fullDisk = costOf(() => store.drop(1 / 10));
  expect(store.bytes / store.liveBytes).toBeLessThan(1.01);
  const refill = writeCostOf(REFILLED_SHARE * lastBytes, 'new');
  const fullDiskCycle = fill + fullDisk + REFILLED_SHARE * refill;
  store.diskBytes = Infinity;

  const drop = costOf(() => store.drop(1 / 7));
  expect(store.bytes / store.liveBytes).toBeLessThan(1.05);

  const { writtenEntries, bytes: beforeJoin } = store;
  const joinGiving = costOf(() => store.drop(1 / 4));
  const keysPerFreedByte = (store.writtenEntries - writtenEntries) / (beforeJoin - store.bytes);
  expect(store.bytes / store.liveBytes).toBeLessThan(1.05);
  const joinReceiving = writeCostOf(store.liveBytes / 3, 'new');

  const expiry = costOf(() => store.expire(1 / 3));
  const overwrites = writeCostOf(store.liveBytes, 'existing');
  // The bound keeps steps short: at the rate limit of idle work, a step of this size takes about two minutes.
  if (shape.valueBytes > 0) expect(store.maxStepBytes).toBeLessThan(4e9);
  const phases = { load, fill, fullDisk, refill, fullDiskCycle, drop, joinGiving, joinReceiving, expiry, overwrites };
  return { phases, keysPerFreedByte };
}

function expectSimilar(costs: readonly Costs[], except: readonly string[] = []): void {
  for (const phase of Object.keys(costs[0]?.phases ?? {}).filter((name) => !except.includes(name))) {
    const bySize = costs.map(({ phases }) => phases[phase] as number);
    expect.soft(Math.max(...bySize) / Math.min(...bySize), `${phase}: ${bySize.join(', ')}`).toBeLessThanOrEqual(2);
  }
}

describe('stores of 10 GB, 100 GB and 1 TB', { timeout: soak.timeout }, () => {
  it('have similar write amplification and never get stuck, with values of 10 kB and the largest default memtable', () => {
    const shape = { entryBytes: 50, valueBytes: 10_000, memtableBytes: 128 * MIB };
    const costs = STORE_BYTES.map((bytes) => costsOf(bytes, shape));
    expectSimilar(costs);
    const [, middle = 0, large] = costs.map(({ keysPerFreedByte }) => keysPerFreedByte);
    expect(large).toBeLessThanOrEqual(2 * middle);
  });

  // Values in the runs are rewritten once in each tier, and a store gains a tier whenever it grows fourfold in relation
  // to its memtable. So this bound needs an explicit `memtableBytes` that grows with the number of keys.
  it('have similar write amplification with small values, if the memtable grows fourfold for each tenfold size', {
    tags: 'soak',
  }, () => {
    const shapeAt = (index: number): Shape => ({
      entryBytes: 400,
      valueBytes: 0,
      memtableBytes: 64 * MIB * 4 ** index,
    });
    const costs = STORE_BYTES.map((bytes, index) => costsOf(bytes, shapeAt(index)));
    // These two phases write a tenth of the store. The merge of a large tier may fall into them, although it pays for
    // all writes since the last one. `fullDiskCycle` includes both.
    expectSimilar(costs, ['fill', 'refill']);
  });
});
