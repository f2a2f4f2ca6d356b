import { expect, it } from 'vitest';
import { memoryForEach } from './open-copies.ts';

it('the copies of all members together take the memory of one node', () => {
  const mebibyte = 1024 * 1024;
  expect(memoryForEach(3)).toBe(64 * mebibyte);
  // A storage engine needs at least one mebibyte.
  expect(memoryForEach(1000)).toBe(mebibyte);
});
