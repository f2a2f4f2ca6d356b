// @module-tag thorough
import { expect, it } from 'vitest';
import { DatalessStore } from '../../testing/dataless-store.ts';

const DISK_BYTES = 1e10;
const SHAPE = { entryBytes: 50, valueBytes: 10_000, memtableBytes: 32 * 1024 * 1024 };

/** Returns the bytes that flushes and compactions write for each overwritten byte, once the garbage has built up. */
function costAt(fullShare: number): number {
  const store = new DatalessStore(SHAPE);
  store.diskBytes = DISK_BYTES;
  store.write(fullShare * DISK_BYTES, 'new');
  const overwrittenBytes = 1.5 * (1 - fullShare) * DISK_BYTES;
  store.write(overwrittenBytes, 'existing');
  const { writtenBytes } = store;
  store.write(overwrittenBytes, 'existing');
  return (store.writtenBytes - writtenBytes) / overwrittenBytes;
}

it('the cost of an overwrite rises without a jump as the disk fills', () => {
  // docs/operations/capacity.md has these figures.
  const costs = [0.5, 0.7, 0.8, 0.9].map(costAt);
  for (const [i, documented] of [2.5, 3.6, 5.8, 13.9].entries()) expect(costs[i]).toBeCloseTo(documented, 0);
  for (const [i, cost] of costs.slice(1).entries()) {
    const growth = cost / (costs[i] as number);
    expect(growth).toBeGreaterThan(1);
    expect(growth).toBeLessThan(2.5);
  }
});
