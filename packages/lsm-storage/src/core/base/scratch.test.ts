import { expect, it } from 'vitest';
import { Scratch } from './scratch.ts';

it('Scratch.of returns views of one buffer, at any offset, and grows the buffer on demand', () => {
  const scratch = new Scratch();
  const whole = scratch.of(100);
  whole[30] = 7;
  expect(scratch.of(100)).toBe(whole);
  expect([scratch.of(10, 30)[0], scratch.of(10, 30).length]).toEqual([7, 10]);
  for (const length of [16 * 1024, 16 * 1024 + 1, 100_000]) expect(scratch.of(length)).toHaveLength(length);
  scratch.of(100_000)[99_999] = 8;
  expect(scratch.of(1, 99_999)[0]).toBe(8);
  expect(scratch.of(100).buffer).toBe(scratch.of(100_000).buffer);
});
