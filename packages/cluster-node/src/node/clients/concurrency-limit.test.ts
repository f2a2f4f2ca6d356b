import { describe, expect, it } from 'vitest';
import type { Load } from '../../base/lag-monitor.ts';
import { ConcurrencyLimit } from './concurrency-limit.ts';

/** Returns the limit after these samples, in each of which it was used up. */
function after(limit: ConcurrencyLimit, samples: number, load: Load, peakLagMs = 0): number {
  for (let sample = 0; sample < samples; sample += 1) limit.adjust(load, limit.value, peakLagMs);
  return Math.round(limit.value);
}

describe('the concurrency limit', () => {
  it('grows while the node is calm, and falls to 32 while it is busy', () => {
    const limit = new ConcurrencyLimit();
    expect(after(limit, 30, 'calm')).toBe(558);
    expect(after(limit, 1, 'busy')).toBe(503);
    expect(after(limit, 100, 'busy')).toBe(32);
  });

  it('falls to 4 on a starved node, and returns to 32 although the node stays busy', () => {
    const limit = new ConcurrencyLimit();
    expect(after(limit, 100, 'starved', 400)).toBe(4);
    expect(after(limit, 100, 'busy', 100)).toBe(8);
    expect(after(limit, 100, 'busy', 30)).toBe(32);
  });

  it('stays within twice the work that was in progress, or 32', () => {
    const limit = new ConcurrencyLimit();
    after(limit, 30, 'calm');
    limit.adjust('calm', 100, 0);
    expect(limit.value).toBe(200);
    limit.adjust('calm', 0, 0);
    expect(limit.value).toBe(32);
  });
});
