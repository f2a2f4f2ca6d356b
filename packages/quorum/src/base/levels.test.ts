import { describe, expect, it } from 'vitest';
import { QuorumError } from './errors.ts';
import { answersNeeded, checkedQuorum, type ConsistencyLevel, consistencyLevels, majority } from './levels.ts';

const replicaCounts = [1, 2, 3, 4, 5, 6, 7];

describe('majority', () => {
  it.each([
    [1, 1],
    [2, 2],
    [3, 2],
    [4, 3],
    [5, 3],
    [6, 4],
    [7, 4],
  ])('of %i is %i', (n, expected) => {
    expect(majority(n)).toBe(expected);
  });

  it.each(replicaCounts)('of %i is the smallest size at which any two subsets overlap', (n) => {
    expect(2 * majority(n)).toBeGreaterThan(n);
    expect(2 * (majority(n) - 1)).toBeLessThanOrEqual(n);
  });
});

describe('checkedQuorum', () => {
  it.each(replicaCounts)('with %i replicas, accepts any number from one to all', (n) => {
    for (let asked = 1; asked <= n; asked += 1) expect(checkedQuorum('r', asked, n)).toBe(asked);
  });

  it.each(replicaCounts)('with %i replicas, defaults to a majority', (n) => {
    expect(checkedQuorum('w', undefined, n)).toBe(majority(n));
  });

  it.each(replicaCounts)('with %i replicas, rejects fractions and numbers out of range', (n) => {
    for (const asked of [0, -1, n + 1, 0.5, 1.5, Number.NaN, Number.POSITIVE_INFINITY]) {
      const check = (): number => checkedQuorum('w', asked, n);
      expect(check).toThrow(QuorumError);
      expect(check).toThrow(expect.objectContaining({ code: 'INVALID_QUORUM' }));
      expect(check).toThrow(`w must be an integer from 1 to ${n} (the number of replicas), got ${asked}`);
    }
  });

  it('rejects the default quorum if there are no replicas', () => {
    expect(() => checkedQuorum('r', undefined, 0)).toThrow(QuorumError);
  });
});

describe('answersNeeded', () => {
  it.each(replicaCounts)(
    'with %i replicas, returns the count of each level, or throws if the level needs more replicas',
    (n) => {
      const needed: Record<ConsistencyLevel, number> = {
        one: 1,
        two: 2,
        three: 3,
        quorum: majority(n),
        all: n,
        'local-one': 1,
        'local-quorum': majority(n),
        'each-quorum': majority(n),
      };
      for (const level of consistencyLevels) {
        const answers = () => answersNeeded({ name: 'r', level }, n);
        if (needed[level] <= n) expect(answers()).toBe(needed[level]);
        else expect(answers).toThrow(`the level ${level} needs ${needed[level]} replicas, the keyspace has ${n}`);
      }
    },
  );

  it('rejects an unknown level, and lists the valid levels', () => {
    const level = 'foo' as ConsistencyLevel;
    expect(() => answersNeeded({ name: 'r', level }, 3)).toThrow(
      'level must be one of one, two, three, quorum, all, local-one, local-quorum, each-quorum, got "foo"',
    );
  });

  it('rejects a number together with a level, and defaults to a majority without either', () => {
    expect(() => answersNeeded({ name: 'w', number: 2, level: 'quorum' }, 3)).toThrow(
      'w and level exclude each other, got 2 and quorum',
    );
    expect([answersNeeded({ name: 'w' }, 5), answersNeeded({ name: 'w', number: 4 }, 5)]).toEqual([3, 4]);
  });
});
