import { expect, it } from 'vitest';
import { isWhole } from './command.ts';

it('a run fails if calls stay slow for more than ten seconds after a kill', () => {
  const whole = { lost: 0, lostValues: 0, addedTwice: 0, staleReads: 0, longestWaitMs: 0 };
  const round = {
    move: 'join',
    phase: 'copying',
    role: 'newcomer',
    killed: 'node-4',
    seconds: 20,
    longestWaitMs: 0,
  } as const;
  const slowFor = (...seconds: number[]) => seconds.map((slowForSeconds) => ({ ...round, slowForSeconds }));
  expect(isWhole({ ...whole, rounds: slowFor(0, 10) })).toBe(true);
  expect(isWhole({ ...whole, rounds: slowFor(0, 10.1) })).toBe(false);
});
