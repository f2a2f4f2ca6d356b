import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compareBytes } from '../base/bytes.ts';
import { EntryArena } from './entry-arena.ts';
import { KIND_PUT } from './log-entry.ts';
import { SlabPool } from './slab-pool.ts';
import { sortEntries } from './sort-entries.ts';

const NONE = new Uint8Array(0);

function sorted(keys: readonly Uint8Array[]): Uint8Array[] {
  const arena = new EntryArena(new SlabPool(4096, 0));
  arena.beginGroup(0);
  const numbers = keys.map((key) => arena.append(KIND_PUT, key, NONE, 0, NONE));
  return [...sortEntries(arena, numbers)].map((entry) => arena.key(entry).slice());
}

/** A small alphabet that includes zero, so that shared prefixes, equal heads and keys shorter than a head are common. */
const tail = fc.uint8Array({ max: 3, maxLength: 14 });
const wide = fc.uint8Array({ maxLength: 12 });

describe('sorting entries by key', () => {
  it.each([
    ['few', 0, 100],
    ['many', 600, 900],
  ])('sorts %s keys in byte order, with any common prefix', { tags: 'thorough' }, async (_, minLength, maxLength) => {
    const drawn = fc.uniqueArray(fc.oneof(tail, wide), {
      minLength,
      maxLength,
      size: 'max',
      comparator: (left, right) => compareBytes(left, right) === 0,
    });
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 20 }), drawn, (prefix, tails) => {
        const keys = tails.map((each) => Uint8Array.from([...prefix, ...each]));
        expect(sorted(keys)).toEqual([...keys].sort(compareBytes));
      }),
      { numRuns: 40 },
    );
  });

  it('sorts keys whose first four bytes after the common prefix use all 32 bits', { tags: 'thorough' }, () => {
    const keys = Array.from({ length: 70_000 }, (_, i) => {
      const hash = Math.imul(i + 1, 0x9e3779b1) >>> 0;
      return Uint8Array.of(hash >>> 24, hash >>> 16, hash >>> 8, hash, i >>> 8, i);
    });
    expect(sorted(keys)).toEqual([...keys].sort(compareBytes));
  });
});
