import { describe, expect, it } from 'vitest';
import { QuickReads } from './quick-reads.ts';

/** A thread that makes a read every 0.1 ms. */
function thread() {
  let now = 0;
  const reads = new QuickReads(() => now);
  return (count: number, takes: (read: number) => number) => {
    const from = now;
    let [tried, blockedMs] = [0, 0];
    for (let i = 0; i < count; i++) {
      now += 0.1;
      if (!reads.mayTry()) continue;
      tried++;
      blockedMs += takes(i);
      now += takes(i);
      reads.took(takes(i));
    }
    return { tried, blockedShare: blockedMs / (now - from) };
  };
}

describe('synchronous reads', () => {
  it('are made while they are quick, seldom on a slow disk, and again once the disk is quick', () => {
    const read = thread();
    expect(read(1000, () => 0.01).tried).toBe(1000);
    expect(read(100_000, () => 5).blockedShare).toBeLessThan(0.015);
    expect(read(100_000, () => 0.01).tried).toBeGreaterThan(90_000);
    expect(read(1000, () => 0.01).tried).toBe(1000);
  });

  it('do not block the thread for long if only some of them come from the page cache', () => {
    expect(thread()(100_000, (read) => (read % 5 === 0 ? 5 : 0.005)).blockedShare).toBeLessThan(0.015);
  });

  it('continue although the thread is occasionally descheduled, which makes a read look slow', () => {
    expect(thread()(100_000, (read) => (read % 1000 === 999 ? 3 : 0.005)).tried).toBe(100_000);
  });
});
