// @module-tag thorough
import { expect, it } from 'vitest';
import { allocateValue } from './value-memory.ts';

it('allocateValue returns Buffers that do not overlap', () => {
  const lengths = Array.from({ length: 300 }, (_, i) => (i * 997) % 20_000);
  const values = lengths.map((length, i) => allocateValue(length).fill(i % 256));
  for (const [i, value] of values.entries()) {
    expect([Buffer.isBuffer(value), value.length]).toEqual([true, lengths[i]]);
    expect(value.every((byte) => byte === i % 256)).toBe(true);
  }
});

it('a slab for values of one length has no unused memory', () => {
  const values = Array.from({ length: 100 }, () => allocateValue(10_000));
  // The first values may share a slab with values of other lengths. The next slab still has the full size.
  const whole = new Set(values.slice(12).map(({ buffer }) => buffer));
  for (const { byteLength } of whole) expect(byteLength).toBe(60_000);
});

it('a slab for values of different lengths has its full size of 64 KiB', () => {
  const values = Array.from({ length: 240 }, (_, i) => allocateValue(i % 2 === 0 ? 10_000 : 100));
  // A slab has room for six values of each length. The first two slabs may hold fewer.
  expect(new Set(values.map(({ buffer }) => buffer)).size).toBeLessThanOrEqual(120 / 6 + 2);
});
