import { expect, it } from 'vitest';
import { completeOptions, defaultOptions } from './options.ts';

it('options that are absent or undefined get their defaults', () => {
  expect(completeOptions({ tickMs: 10, hedgeShare: undefined } as never)).toEqual({ ...defaultOptions, tickMs: 10 });
});

it.each([
  ['alone', {}],
  ['on top of the defaults', defaultOptions],
])('the hedge options work under their old and their new names, %s', (_, base) => {
  const hedging = { hedgeAfterMs: 20, hedgeShare: 0 };
  expect(completeOptions({ ...base, standInAfterMs: 20, standInShare: 0 })).toMatchObject(hedging);
  expect(completeOptions({ ...base, ...hedging })).toMatchObject(hedging);
  expect(completeOptions({ ...base, standInAfterMs: 7, standInShare: 1, ...hedging })).toMatchObject(hedging);
});

it('healAfterMs still sets repairDamageAfterMs', () => {
  expect(completeOptions({ healAfterMs: 5 }).repairDamageAfterMs).toBe(5);
});
