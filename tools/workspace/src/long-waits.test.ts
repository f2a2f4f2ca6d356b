import { expect, it, onTestFinished, vi } from 'vitest';

it('a wait lasts longer than the second that Vitest would give it', async () => {
  let isReady = false;
  const timer = setTimeout(() => (isReady = true), 1200);
  onTestFinished(() => clearTimeout(timer));
  await Promise.all([
    vi.waitFor(() => expect(isReady).toBe(true)),
    vi.waitUntil(() => isReady, { interval: 10 }),
    expect.poll(() => isReady).toBe(true),
  ]);
});
