import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { hashKey } from '../entries/key-hash.ts';
import { KIND_PUT } from './log-entry.ts';
import { Memtable } from './memtable.ts';
import { SlabPool } from './slab-pool.ts';

const NONE = new Uint8Array(0);

/** Keys differ before, around and after the copied bytes. They have the byte that pads the copies, and bytes with the top bit. */
const key = fc
  .tuple(
    fc.constantFrom('', 'ff'.repeat(29), 'ff'.repeat(40)),
    fc.array(fc.constantFrom('00', '01', '80', 'ff'), { maxLength: 6, size: 'max' }),
  )
  .map(([start, rest]) => start + rest.join(''));
const bytes = (hex: string): Uint8Array => Uint8Array.fromHex(hex);

it('finds the nearest keys in both directions, while a memtable of several chunks grows and is truncated', () => {
  const round = fc.record({
    written: fc.array(key, { maxLength: 900, size: 'max' }),
    sought: fc.array(key, { maxLength: 40, size: 'max' }),
    forgotten: fc.nat(200),
  });
  fc.assert(
    fc.property(fc.array(round, { minLength: 3, maxLength: 3 }), (rounds) => {
      const memtable = new Memtable(new SlabPool(4096, 0), 1);
      let all: string[] = [];
      for (const { written, sought, forgotten } of rounds) {
        for (const each of written) memtable.add(KIND_PUT, bytes(each), hashKey(bytes(each)), NONE, 0, NONE);
        all = [...all, ...written];
        const sorted = all.toSorted();
        const keys = [...sought, ...sorted];
        const nearest = (reverse: boolean) =>
          memtable
            .nearestTo(keys.map(bytes), reverse)
            .map((entry) => (entry < 0 ? undefined : memtable.entries.key(entry).toHex()));
        expect(nearest(false)).toEqual(keys.map((each) => sorted.find((other) => other >= each)));
        expect(nearest(true)).toEqual(keys.map((each) => sorted.findLast((other) => other < each)));
        all = all.slice(0, Math.max(0, all.length - forgotten));
        memtable.truncate(all.length);
      }
    }),
    { numRuns: 6, seed: 1 },
  );
});
