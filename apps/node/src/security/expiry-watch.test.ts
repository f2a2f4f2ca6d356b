import { afterEach, expect, it, vi } from 'vitest';
import { ExpiryWatch } from './expiry-watch.ts';

const dayMs = 86_400_000;
afterEach(() => vi.useRealTimers());

/** A token that is valid from `from` to `to`, in days from now. */
function token(id: string, name: string, from: number, to?: number, admin = false) {
  const [createdMs, expiresMs] = [Date.now() + from * dayMs, to && Date.now() + to * dayMs];
  return { id, name, createdMs, expiresMs, admin, metrics: false, grants: [], sha256: '' };
}

it('ExpiryWatch warns of tokens in their last 30 days, or in the last third of a short lifetime, unless a newer token replaces them', () => {
  vi.useFakeTimers();
  const tokens = [
    token('early', 'a', -300, 31),
    token('late', 'b', -300, 29),
    token('young', 'c', -1, 1),
    token('old', 'd', -3, 1),
    ...[token('rotated', 'e', -300, 0.1), token('next', 'e', 0, 300)],
    ...[token('replaced', 'f', -300, 1), token('endless', 'f', 0)],
    ...[token('admin', 'g', -300, 1, true), token('weaker', 'g', 0)],
  ];
  const report = vi.fn();
  const watch = new ExpiryWatch({ tokens: () => tokens, faults: { report } });
  vi.advanceTimersToNextTimer();
  watch.close();
  expect(watch.credentials.map(({ id }) => id)).toEqual(['early', 'late', 'young', 'old', 'next', 'admin']);
  expect(report.mock.calls).toMatchObject(['late', 'old', 'admin'].map((token) => ['token-expires', { token }]));
});
