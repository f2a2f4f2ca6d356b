import { expect, it } from 'vitest';
import type { Session } from '../transport/session.ts';
import type { Attempts } from './attempts.ts';
import { Hedge, type HedgeDependencies } from './hedge.ts';
import type { Request } from './request.ts';

function sessionWith(delayMs: number, heardAt: number): Session {
  const session: Partial<Session> = { delayMs, heardAt, distanceMs: 0, isOpen: true, ping: () => undefined };
  return session as Session;
}

/** Returns a hedge whose request was sent to `first` at the moment 0. */
function watching(first: Session, next: Session, { isBusy = false, hasBudget = false, isCostly = false }) {
  const peer = { connect: () => next, checkLink: () => undefined, foundSilent: () => undefined };
  const dependencies = {
    queue: { isOverloaded: () => isBusy },
    hedges: { take: () => hasBudget },
    peers: { heardAt: next.heardAt, at: () => peer },
  } as unknown as HedgeDependencies;
  const request = { bytes: 0, kind: 'write', to: { keyspaceId: 1 }, rules: { isCostly } } as Request<unknown>;
  const hedge = new Hedge(dependencies, request, { best: () => 'next' } as Attempts);
  hedge.watch(first, undefined, 0, Infinity);
  return hedge;
}

it.each([
  ['a put', 265, 10],
  ['a put', 2225, 1000],
  ['an atomic change', 2225, 10],
])(
  '%s fails over from a CPU-starved node after %i ms if pings take %i ms at the next node',
  (kind, expectedMs, nextDelayMs) => {
    const terms = { isBusy: true, isCostly: kind === 'an atomic change' };
    const hedge = watching(sessionWith(1000, 0), sessionWith(nextDelayMs, 100), terms);
    let now = hedge.checkAt;
    while (!hedge.isUnresponsive(now)) now = hedge.checkAt;
    expect(now).toBe(expectedMs);
  },
);

it('an atomic change waits 3 s under overload if no node answers its pings', () => {
  const hedge = watching(sessionWith(0, 0), sessionWith(0, 0), { isBusy: true, isCostly: true });
  let now = hedge.checkAt;
  while (!hedge.isUnresponsive(now)) now = hedge.checkAt;
  expect(now).toBe(3000);
});

it.each([
  [10, true],
  [1000, false],
])('for a node whose pings take %i ms, isUnresponsive() returns %s at the first check', (delayMs, expected) => {
  const hedge = watching(sessionWith(delayMs, 0), sessionWith(0, 0), { hasBudget: true });
  expect(hedge.isUnresponsive(hedge.checkAt)).toBe(expected);
});
