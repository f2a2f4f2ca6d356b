// @module-tag thorough
import { describe, expect, it } from 'vitest';
import { DatalessStore, type Shape } from '../../testing/dataless-store.ts';
import { soak } from '../../testing/soak.ts';
import { workingBytesOf } from './working-space.ts';

const MIB = 1024 * 1024;
const REFILLED_SHARE = 0.8;
/** The memtable grows a little with the store, so that the test needs no more than a thousand flushes to fill it. */
const SIZES = [
  { bytes: 1e10, memtableBytes: 64 * MIB },
  { bytes: 1e11, memtableBytes: 256 * MIB },
  { bytes: 1e12, memtableBytes: 1024 * MIB },
];

/** Returns for each phase the bytes written for each byte given or freed. */
function costsOf(bytes: number, shape: Shape): Record<string, number> {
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
  // The refill is short, so its own cost depends on whether the merge of a large tier falls into it.
  const fullDiskCycle = fill + fullDisk + REFILLED_SHARE * refill;
  store.diskBytes = Infinity;

  const drop = costOf(() => store.drop(1 / 7));
  expect(store.bytes / store.liveBytes).toBeLessThan(1.05);

  const joinGiving = costOf(() => store.drop(1 / 4));
  expect(store.bytes / store.liveBytes).toBeLessThan(1.05);
  const joinReceiving = writeCostOf(store.liveBytes / 3, 'new');

  const expiry = costOf(() => store.expire(1 / 3));
  const overwrites = writeCostOf(store.liveBytes, 'existing');
  // At the idle rate, this takes about two minutes.
  if (shape.valueBytes > 0) expect(store.maxStepBytes).toBeLessThan(4e9);
  return { load, fill, fullDisk, fullDiskCycle, drop, joinGiving, joinReceiving, expiry, overwrites };
}

function expectLinear(pair: Omit<Shape, 'memtableBytes'>, sizes: typeof SIZES = SIZES): void {
  const costs = sizes.map(({ bytes, memtableBytes }) => costsOf(bytes, { ...pair, memtableBytes }));
  for (const phase of Object.keys(costs[0] ?? {})) {
    const bySize = costs.map((cost) => cost[phase] as number);
    expect(Math.max(...bySize) / Math.min(...bySize), `${phase}: ${bySize.join(', ')}`).toBeLessThanOrEqual(2);
  }
}

describe('stores of 10 GB, 100 GB and 1 TB', { timeout: soak.timeout }, () => {
  it('write about the same for each byte, and never get stuck, with values of 10 kB', () => {
    expectLinear({ entryBytes: 50, valueBytes: 10_000 });
  });

  it('do so with the same memtable at every size', { tags: 'soak' }, () => {
    const sizes = SIZES.map(({ bytes }) => ({ bytes, memtableBytes: 256 * MIB }));
    expectLinear({ entryBytes: 50, valueBytes: 10_000 }, sizes);
  });

  it('rewrite at most twice as many keys for each freed byte when they are ten times as large', () => {
    const [small = 0, large] = SIZES.slice(1).map(({ bytes, memtableBytes }) => {
      const store = new DatalessStore({ entryBytes: 50, valueBytes: 10_000, memtableBytes });
      store.write(bytes, 'new');
      const { writtenEntries, bytes: before } = store;
      store.drop(1 / 4);
      return (store.writtenEntries - writtenEntries) / (before - store.bytes);
    });
    expect(large).toBeLessThanOrEqual(2 * small);
  });

  it('write about the same for each byte with small values, which lie in the runs', { tags: 'soak' }, () => {
    expectLinear({ entryBytes: 400, valueBytes: 0 });
  });
});
