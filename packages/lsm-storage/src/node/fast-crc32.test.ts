import { crc32 } from 'node:zlib';
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { checkedCrc32, fastCrc32 } from './fast-crc32.ts';

it('the native CRC-32 is loaded, and agrees with zlib for any view and seed', () => {
  const fast = fastCrc32();
  expect(fast).not.toBe(crc32);
  const views = fc.tuple(fc.uint8Array({ minLength: 100, maxLength: 2000, size: 'max' }), fc.nat(16));
  fc.assert(
    fc.property(views, fc.nat(0xffff_ffff), ([bytes, start], seed) => {
      expect(fast(bytes.subarray(start), seed)).toBe(crc32(bytes.subarray(start), seed));
    }),
  );
});

it.each([
  ['does not load', () => expect.unreachable()],
  ['lacks the function', () => undefined],
  ['computes another checksum', () => (bytes: Uint8Array) => crc32(bytes)],
])('zlib takes the place of a binary that %s', (_, load) => {
  expect(checkedCrc32(load as never)).toBe(crc32);
});
