import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { HashIndex } from './hash-index.ts';

/** The hashes have few distinct lower halves, so that slots collide often. */
const hash = fc.tuple(fc.nat(0xffff), fc.nat(5)).map(([upper, lower]) => upper * 65_536 + lower);

function candidates(index: HashIndex, wanted: number): number[] {
  const found: number[] = [];
  for (let slot = index.next(wanted); slot >= 0; slot = index.next(wanted, slot + 1)) found.push(index.indexAt(slot));
  return found;
}

describe('hash index', () => {
  it('yields every added entry for its hash, and only entries whose hash has the same upper 16 bits, each once', async () => {
    await fc.assert(
      fc.property(fc.array(hash, { minLength: 1, maxLength: 200 }), hash, (hashes, other) => {
        const index = new HashIndex(hashes.length);
        for (const [i, each] of hashes.entries()) index.add(each, i);
        for (const [i, each] of hashes.entries()) expect(candidates(index, each)).toContain(i);
        const found = candidates(index, other);
        expect(new Set(found).size).toBe(found.length);
        for (const i of found) expect(hashes[i]! >>> 16).toBe(other >>> 16);
      }),
    );
  });

  it('bytesFor() gives a power-of-two table at most two thirds full, or 0 for too few or too many entries', () => {
    for (const count of [200, 341, 342, 1000, 65_535]) {
      const slots = HashIndex.bytesFor(count) / 4;
      expect(Number.isInteger(Math.log2(slots))).toBe(true);
      expect(slots).toBeGreaterThan(count * 1.49);
      expect(slots).toBeLessThanOrEqual(3 * count + 2);
    }
    expect([199, 65_536].map((count) => HashIndex.bytesFor(count))).toEqual([0, 0]);
  });
});
