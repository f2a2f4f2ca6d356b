import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { splitKeys } from './key-parts.ts';

const [one, two] = ['550e8400-e29b-41d4-a716-446655440000', 'f47ac10b-58cc-4372-a567-0e02b2c3d479'];

it('begins a part of a key where it departs from each neighbour', () => {
  const keys = [`tenant:${one}:user:1:cart`, `tenant:${one}:user:2:cart`, `tenant:${two}:user:1:cart`, 'tenant:short'];
  expect([...splitKeys(keys).values()]).toEqual([
    [`tenant:${one}:`, 'user:1:cart'],
    ['tenant:', `${one}:`, 'user:2:cart'],
    ['tenant:', `${two}:user:1:cart`],
    ['tenant:short'],
  ]);
});

it('keeps the end of a key that has no neighbour', () => {
  expect([...splitKeys([`${one}:user:1`]).values()]).toEqual([[`${one}:`, 'user:1']]);
});

it('loses no character, and cuts none in two', async () => {
  const key = fc.string({ unit: fc.constantFrom('a', ':', '😀', '😁'), minLength: 15, maxLength: 40 });
  await fc.assert(
    fc.property(key, fc.array(key), (prefix, ends) => {
      for (const [whole, parts] of splitKeys(ends.map((end) => prefix + end))) {
        expect(parts.join('')).toBe(whole);
        expect(parts.filter((part) => /\p{Surrogate}/u.test(part))).toEqual([]);
      }
    }),
  );
});
