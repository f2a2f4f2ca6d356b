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

it('finds the first and last keys of ranges, while a memtable of several chunks grows and is truncated', async () => {
  const round = fc.record({
    written: fc.array(key, { maxLength: 900, size: 'max' }),
    sought: fc.array(fc.tuple(key, key), { maxLength: 40, size: 'max' }),
    forgotten: fc.nat(200),
  });
  let mostKeys = 0;
  await fc.assert(
    fc.property(fc.array(round, { minLength: 3, maxLength: 3 }), (rounds) => {
      const memtable = new Memtable(new SlabPool(4096, 0), 1);
      let all: string[] = [];
      for (const { written, sought, forgotten } of rounds) {
        for (const each of written) memtable.add(KIND_PUT, bytes(each), hashKey(bytes(each)), NONE, 0, NONE);
        all = [...all, ...written];
        const sorted = [...new Set(all)].sort();
        mostKeys = Math.max(mostKeys, sorted.length);
        // The ranges between neighbours end exactly at a key, and reach each boundary between two chunks from both sides.
        const between = sorted.flatMap((each, i) =>
          [each, `${each}00`].map((gte) => [gte, sorted[i + 2] ?? 'ff'.repeat(50)] as const),
        );
        const ranges = [...sought, ...between];
        const within = ranges.map(([gte, lt]) => sorted.filter((each) => each >= gte && each < lt));
        const nearest = (reverse: boolean) =>
          memtable
            .nearestIn(
              ranges.map(([gte, lt]) => ({ gte: bytes(gte), lt: bytes(lt) })),
              reverse,
            )
            .map((entry) => (entry < 0 ? undefined : memtable.entries.key(entry).toHex()));
        expect(nearest(false)).toEqual(within.map((keys) => keys[0]));
        expect(nearest(true)).toEqual(within.map((keys) => keys.at(-1)));
        all = all.slice(0, Math.max(0, all.length - forgotten));
        memtable.truncate(all.length);
      }
    }),
    { numRuns: 3, seed: 1 },
  );
  // A chunk has at most 512 keys.
  expect(mostKeys).toBeGreaterThan(512);
});
