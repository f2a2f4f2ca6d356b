import { describe, expect, it } from 'vitest';
import { SendLimit } from './send-limit.ts';

/**
 * Returns the limit after each round of requests with a timeout of 5 s. Every third request times out, and the others take `endedAfterMs`.
 */
function limits(limit: SendLimit, endedAfterMs: number, rounds: number): number[] {
  return Array.from({ length: rounds }, () => {
    const { requests } = limit;
    for (let n = 0; n < requests; n += 1) limit.ended(n % 3 === 0 ? 5000 : endedAfterMs, 5000);
    return limit.requests;
  });
}

describe('SendLimit', () => {
  it('grows while most requests are answered promptly, and shrinks while most requests are late', () => {
    const limit = new SendLimit();
    expect(limits(limit, 1000, 5)).toEqual([128, 256, 512, 1024, 1024]);
    expect(limits(limit, 3000, 7)).toEqual([512, 256, 128, 64, 32, 16, 16]);
    expect(limits(limit, 5, 1)).toEqual([32]);
  });
});
