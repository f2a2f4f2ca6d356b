import { describe, expect, it } from 'vitest';
import { LocalHealth } from './local-health.ts';

describe('LocalHealth (Lifeguard, section IV-A)', () => {
  it('raises the timeout factor by one with each unanswered round, up to the maximum', () => {
    const health = new LocalHealth(3);
    const timeoutFactor = [0, 1, 2, 3, 4].map(() => {
      health.closeRound('unanswered');
      return health.timeoutFactor;
    });
    expect(timeoutFactor).toEqual([2, 3, 4, 4, 4]);
  });

  it('counts several noteTrouble() calls in one round only once', () => {
    const health = new LocalHealth(8);
    for (let sign = 0; sign < 20; sign += 1) health.noteTrouble();
    health.closeRound('answered');
    expect(health.score).toBe(1);
  });

  it('lowers the score by one with each answered round, down to 0', () => {
    const health = new LocalHealth(8);
    health.closeRound('unanswered');
    health.closeRound('unanswered');
    const scores = [0, 1, 2].map(() => {
      health.closeRound('answered');
      return health.score;
    });
    expect(scores).toEqual([1, 0, 0]);
  });

  it('keeps the score after an idle round, in which too few members were asked', () => {
    const health = new LocalHealth(8);
    health.closeRound('unanswered');
    health.closeRound('idle');
    expect(health.score).toBe(1);
  });

  it('keeps the timeout factor at 1 if the maximum score is 0', () => {
    const health = new LocalHealth(0);
    health.closeRound('unanswered');
    expect(health.timeoutFactor).toBe(1);
  });
});
