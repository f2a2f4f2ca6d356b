import type { HedgeBudget } from '@kv/quorum';
import { expect, it } from 'vitest';
import type { Session } from '../transport/session.ts';
import { SilenceWatch } from './silence-watch.ts';

function sessionWith(delayMs: number, heardAt: number): Session {
  const session: Partial<Session> = { delayMs, heardAt, quickestMs: 0, isOpen: true, ping: () => undefined };
  return session as Session;
}

it.each([
  ['a put', 265, 10],
  ['a put', 2225, 1000],
  ['an atomic change', 2225, 10],
])('%s leaves a starved node after %i ms if pings take %i ms at the next node', (kind, expectedMs, nextDelayMs) => {
  const starved = sessionWith(1000, 0);
  const next = sessionWith(nextDelayMs, 100);
  const hedges = kind === 'a put' ? ({ take: () => false } as HedgeBudget) : undefined;
  const context = {
    anyHeardAt: next.heardAt,
    isOverloaded: true,
    hedgesWhenLate: false,
    isLate: false,
    hedges,
    next: () => next,
  };
  const watch = new SilenceWatch();
  watch.asked(starved, 0);
  let now = watch.checkAt;
  while (watch.check(starved, now, context) !== 'silent') now = watch.checkAt;
  expect(now).toBe(expectedMs);
});

it.each([
  [10, 'silent'],
  [1000, 'suspect'],
])('a node whose pings take %i ms is %s at the first check', (delayMs, expected) => {
  const session = sessionWith(delayMs, 0);
  const hedges = { take: () => true } as HedgeBudget;
  const context = {
    anyHeardAt: 0,
    isOverloaded: false,
    hedgesWhenLate: false,
    isLate: false,
    hedges,
    next: () => undefined,
  };
  const watch = new SilenceWatch();
  watch.asked(session, 0);
  expect(watch.check(session, watch.checkAt, context)).toBe(expected);
});
