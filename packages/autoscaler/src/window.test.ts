import { expect, it } from 'vitest';
import { Window } from './window.ts';

it.each([30, 6000])('a window of %i slots tolerates a tenth of high slots, and says when it will', (length) => {
  const window = new Window();
  const add = (value: number, slots: number) => Array.from({ length: slots }, () => window.add(value, length));
  expect(window.slotsUntil(length, 0.9, 1)).toBe(length);
  add(0, 3 * length);
  add(2, length / 10);
  expect(window.slotsUntil(length, 0.9, 1)).toBe(0);
  add(2, length / 10);
  expect(window.slotsUntil(length, 0.9, 1)).toBe(0.9 * length);
  add(0, 0.9 * length);
  expect(window.slotsUntil(length, 0.9, 1)).toBe(0);
});
