import { describe, expect, it } from 'vitest';
import { RoundTimer } from './round-timer.ts';

describe('RoundTimer', () => {
  it('follows the duration of rounds, within bounds', () => {
    const pace = new RoundTimer();
    for (let round = 0; round < 40; round += 1) pace.record(60);
    expect(pace.roundMs).toBeCloseTo(60, 1);
    for (let round = 0; round < 40; round += 1) pace.record(0);
    expect(pace.roundMs).toBeCloseTo(1, 1);
    for (let round = 0; round < 40; round += 1) pace.record(60_000);
    expect(pace.roundMs).toBeCloseTo(250, 0);
  });
});
