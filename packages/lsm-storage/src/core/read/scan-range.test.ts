import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { compareBytes } from '../base/bytes.ts';
import { boundsOf } from './scan-range.ts';

/** A small alphabet with 0 and 0xff, so that keys often equal bounds. They are Buffers, whose `slice` does not copy. */
const bytes = fc.array(fc.constantFrom(0, 1, 0x61, 0xfe, 0xff), { maxLength: 4 }).map((list) => Buffer.from(list));

it('a range is scanned forward if an untyped caller passes null for `reverse`', () => {
  expect(boundsOf({ reverse: null as never }).start.reverse).toBe(false);
});

describe('a range with a prefix', () => {
  it("contains exactly the keys that begin with the prefix, and does not change the caller's bytes", async () => {
    await fc.assert(
      fc.property(bytes, bytes, (prefix, key) => {
        const asked = Buffer.from(prefix);
        const { start, isBeyond } = boundsOf({ prefix: asked });
        const isIn = (start.key === undefined || compareBytes(key, start.key) >= 0) && !isBeyond(key);
        expect(isIn).toBe(compareBytes(key.subarray(0, prefix.length), prefix) === 0);
        expect(asked).toEqual(prefix);
      }),
      { numRuns: 2000 },
    );
  });
});
