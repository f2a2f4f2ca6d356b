import { describe, expect, it } from 'vitest';
import { SendLimit } from './send-limit.ts';

/** The limit after each so many requests with a timeout of 5 seconds, all but every third of which end after this time. */
function limits(limit: SendLimit, endedAfterMs: number, rounds: number): number[] {
  return Array.from({ length: rounds }, () => {
    const { requests } = limit;
    for (let n = 0; n < requests; n += 1) limit.ended(n % 3 === 0 ? 5000 : endedAfterMs, 5000);
    return limit.requests;
  });
}

describe('the limit of requests under way', () => {
  it('grows while most are answered soon, and shrinks while most are late', () => {
    const limit = new SendLimit();
    expect(limits(limit, 1000, 5)).toEqual([128, 256, 512, 1024, 1024]);
    expect(limits(limit, 3000, 7)).toEqual([512, 256, 128, 64, 32, 16, 16]);
    expect(limits(limit, 5, 1)).toEqual([32]);
  });
});
