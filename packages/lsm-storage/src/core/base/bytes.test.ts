import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  compareBytes,
  compareRange,
  concatBytes,
  copyBytes,
  copyRange,
  nameOf,
  ownedCopy,
  sharedPrefixLength,
} from './bytes.ts';

const key = fc.uint8Array({ maxLength: 12 });

describe('byte string helpers', () => {
  it('compareBytes and compareRange order bytes as Buffer.compare does', async () => {
    await fc.assert(
      fc.property(key, key, fc.nat(5), (left, right, before) => {
        const expected = Buffer.compare(left, right);
        expect(Math.sign(compareBytes(left, right))).toBe(expected);
        const surrounded = concatBytes([new Uint8Array(before), left, Uint8Array.of(9)]);
        expect(Math.sign(compareRange(surrounded, before, before + left.length, right))).toBe(expected);
      }),
    );
  });

  it('nameOf returns strings that sort in the same order as the bytes', async () => {
    await fc.assert(
      fc.property(key, key, (left, right) => {
        const order = nameOf(left) < nameOf(right) ? -1 : nameOf(left) > nameOf(right) ? 1 : 0;
        expect(order).toBe(Buffer.compare(left, right));
      }),
    );
  });

  it('nameOf converts a key of 65,535 bytes', () => {
    const long = Uint8Array.from({ length: 65_535 }, (_, i) => i % 256);
    expect(nameOf(long)).toBe(Buffer.from(long).toString('latin1'));
  });

  it('sharedPrefixLength counts the bytes before the first difference', () => {
    expect(sharedPrefixLength(Uint8Array.of(1, 2, 3), Uint8Array.of(1, 2, 4))).toBe(2);
    expect(sharedPrefixLength(Uint8Array.of(1, 2), Uint8Array.of(1, 2, 4))).toBe(2);
    expect(sharedPrefixLength(new Uint8Array(0), Uint8Array.of(1))).toBe(0);
  });

  it('copyBytes returns an independent Uint8Array, even for a Buffer', () => {
    const buffer = Buffer.from([1, 2, 3]);
    const copy = copyBytes(buffer);
    buffer[0] = 9;
    expect(copy).toEqual(Uint8Array.of(1, 2, 3));
    expect(copy.constructor).toBe(Uint8Array);
  });

  it('ownedCopy and copyRange copy short and long ranges into separate memory', () => {
    const bytes = Uint8Array.from({ length: 1000 }, (_, i) => i);
    for (const length of [0, 128, 129, 997]) {
      for (const copy of [ownedCopy(bytes, 3, 3 + length), copyRange(bytes, 3, 3 + length)]) {
        expect(copy).toEqual(bytes.subarray(3, 3 + length));
        expect(copy.buffer).not.toBe(bytes.buffer);
      }
    }
    expect(ownedCopy(bytes)).toEqual(bytes);
  });
});
