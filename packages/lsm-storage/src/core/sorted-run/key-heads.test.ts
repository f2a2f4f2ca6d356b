import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compareBytes } from '../base/bytes.ts';
import { headOf, headsBelow } from './key-heads.ts';

const key = fc.array(fc.constantFrom(0, 1, 127, 128, 255), { maxLength: 6 }).map((bytes) => Uint8Array.from(bytes));
const head = (bytes: Uint8Array): number => headOf(bytes, 0, bytes.length);

describe('key heads', () => {
  it('(the first bytes of keys, as numbers) never sort in the opposite order to their keys', async () => {
    await fc.assert(
      fc.property(key, key, (left, right) => {
        if (compareBytes(left, right) <= 0) expect(head(left)).toBeLessThanOrEqual(head(right));
        else expect(head(left)).toBeGreaterThanOrEqual(head(right));
      }),
    );
  });

  it('headOf reads only the given range, and yields 31 bits', () => {
    expect(headOf(Uint8Array.of(9, 1, 0, 9), 1, 3)).toBe(head(Uint8Array.of(1, 0)));
    expect(head(Uint8Array.of(255, 255, 255, 255, 255))).toBe(2 ** 31 - 1);
    expect(head(new Uint8Array(0))).toBe(0);
  });

  it('headsBelow counts the heads that are smaller than a given one', async () => {
    const heads = fc.array(fc.oneof(fc.nat(20), fc.nat(2 ** 31 - 1)), { maxLength: 40 });
    await fc.assert(
      fc.property(heads, fc.oneof(fc.nat(21), fc.nat(2 ** 31 - 1)), (list, wanted) => {
        const sorted = Int32Array.from(list).sort();
        const smaller = sorted.filter((each) => each < wanted).length;
        expect(headsBelow(sorted, 0, sorted.length, wanted)).toBe(smaller);
        const rest = sorted.length >> 1;
        expect(headsBelow(sorted, sorted.length - rest, rest, wanted)).toBe(
          Math.max(0, smaller - sorted.length + rest),
        );
      }),
      { numRuns: 500 },
    );
  });
});
