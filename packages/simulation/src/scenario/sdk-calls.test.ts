import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../world/kernel/seeded-random.ts';
import { drawKeyspaces, kindOf } from './scenarios.ts';
import { planCalls } from './sdk-calls.ts';

describe('the calls of the SDK', () => {
  const plans = Array.from({ length: 100 }, (_, seed) => new SeededRandom(seed)).flatMap((random) =>
    drawKeyspaces('mixed', random, { nodes: 3, links: 'stream' }).map((drawn) => {
      const keyspace = { ...drawn, absentSinceShare: 0.5 };
      const target = { keyspace, key: 'k', id: 'client-1-1', valueBytes: 10 };
      return planCalls(random, kindOf(keyspace).plan(random, target), target, { timeoutMs: 1000 });
    }),
  );
  const intents = plans.flat().map(({ intent }) => intent);

  it('include timeouts, abort signals, and bursts of writes both within one event-loop turn and spread over time', () => {
    expect(intents.some(({ timeoutMs }) => timeoutMs !== undefined)).toBe(true);
    expect(intents.some(({ abortAfterMs }) => abortAfterMs !== undefined)).toBe(true);
    const longBursts = plans.filter((calls) => calls.length > 9 && calls.at(-1)?.intent.kind !== 'get');
    expect(new Set(longBursts.map((calls) => calls.at(-1)?.afterMs === 0))).toEqual(new Set([true, false]));
  });

  it('include many concurrent gets during a write', () => {
    const crowds = plans.map((calls) => calls.filter(({ intent, afterMs }) => intent.kind === 'get' && afterMs === 0));
    expect(crowds.some((gets) => gets.length >= 3)).toBe(true);
  });

  it('use no feature that only the simulated client has', () => {
    expect(intents.filter(({ stamped, condition }) => !stamped || condition === 'absent-since')).toEqual([]);
  });

  it('have at most one delete of each key in a burst', () => {
    const ofOneKey = plans.flatMap((calls) => [...Map.groupBy(calls, ({ intent }) => intent.key).values()]);
    const deletes = ofOneKey.map((calls) => calls.filter(({ intent }) => intent.kind === 'delete').length);
    expect(Math.max(...deletes)).toBe(1);
  });
});
