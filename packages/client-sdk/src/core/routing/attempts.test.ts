import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Attempts } from './attempts.ts';

/** Begins and ends attempts as the request driver does. */
function attemptsAt(candidates: readonly string[], random = 1) {
  const open = new Set<string>();
  const attempts = new Attempts(
    { candidates: () => candidates, isTryingAt: (node) => open.has(node) },
    { next: () => random, bytes: () => new Uint8Array(0) },
  );
  return {
    next() {
      const to = attempts.best();
      if (to === undefined) return undefined;
      attempts.count(to);
      open.add(to);
      return to;
    },
    ended(at: string, isBusy = false) {
      open.delete(at);
      return attempts.backoffMs(isBusy);
    },
    exclude: (at: string) => attempts.exclude(at),
  };
}

describe('Attempts', () => {
  it('fails over at once in the first round, and then doubles the pause with each round up to 500 ms', () => {
    const attempts = attemptsAt(['a', 'b']);
    const order: string[] = [];
    const pauses: number[] = [];
    for (let count = 0; count < 14; count += 1) {
      const to = attempts.next() ?? '';
      order.push(to);
      pauses.push(attempts.ended(to));
    }
    expect(order.join('')).toBe('abababababababab'.slice(0, 14));
    expect(pauses).toEqual([0, 50, 50, 100, 100, 200, 200, 400, 400, 500, 500, 500, 500, 500]);
  });

  it('doubles the pause after each busy node, also in the first round', () => {
    const attempts = attemptsAt(['a', 'b', 'c']);
    const pauses = [1, 2, 3, 4, 5].map(() => attempts.ended(attempts.next() ?? '', true));
    expect(pauses).toEqual([50, 100, 200, 400, 500]);
  });

  it('shortens a pause by at most half for jitter', () => {
    const attempts = attemptsAt(['a'], 0);
    attempts.next();
    expect(attempts.ended('a')).toBe(25);
  });

  it('chooses no node that has an attempt in flight', () => {
    const attempts = attemptsAt(['a', 'b']);
    expect([attempts.next(), attempts.next(), attempts.next()]).toEqual(['a', 'b', undefined]);
    attempts.ended('a');
    expect(attempts.next()).toBe('a');
  });

  it('skips excluded nodes, and reports when all are excluded', () => {
    const attempts = attemptsAt(['a', 'b']);
    const first = attempts.next() ?? '';
    expect([first, attempts.exclude(first)]).toEqual(['a', true]);
    attempts.ended(first);
    for (let count = 0; count < 2; count += 1) {
      expect(attempts.next()).toBe('b');
      attempts.ended('b');
    }
    expect(attempts.exclude('b')).toBe(false);
    expect(attempts.next()).toBeUndefined();
  });

  it('chooses a node that became known after the first attempt', () => {
    const candidates = ['a'];
    const attempts = attemptsAt(candidates);
    attempts.next();
    candidates[0] = 'b';
    expect(attempts.ended('a')).toBe(0);
    expect(attempts.next()).toBe('b');
  });

  it('chooses the idle node with the fewest attempts, in whatever order attempts end', async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(9), { maxLength: 60 }), fc.integer({ min: 1, max: 5 }), (turns, candidates) => {
        const names = Array.from({ length: candidates }, (_, index) => `n${index}`);
        const attempts = attemptsAt(names);
        const inFlight: string[] = [];
        const times = new Map(names.map((name) => [name, 0]));
        for (const turn of turns) {
          if (turn % 2 === 0 && inFlight.length > 0)
            attempts.ended(inFlight.splice(turn % inFlight.length, 1)[0] ?? '');
          const to = attempts.next();
          expect(to === undefined).toBe(inFlight.length === candidates);
          if (to === undefined) continue;
          const fewest = Math.min(
            ...names.filter((name) => !inFlight.includes(name)).map((name) => times.get(name) ?? 0),
          );
          expect(times.get(to)).toBe(fewest);
          times.set(to, fewest + 1);
          inFlight.push(to);
        }
      }),
    );
  });
});
