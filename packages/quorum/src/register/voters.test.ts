import { describe, expect, it } from 'vitest';
import { Voters } from './voters.ts';

const among =
  (...names: string[]) =>
  (voter: string) =>
    names.includes(voter);

describe('Voters', () => {
  it('majorityOf() needs more than half of a single set', () => {
    const voters = new Voters(['a', 'b', 'c', 'd']);
    expect(voters.majorityOf(among('a', 'b'))).toBe(false);
    expect(voters.majorityOf(among('a', 'b', 'd'))).toBe(true);
  });

  it('majorityOf() needs more than half of each of two sets, and a shared voter counts in both', () => {
    const voters = new Voters(['a', 'b', 'c'], ['c', 'd', 'e']);
    expect(voters.all).toEqual(['a', 'b', 'c', 'd', 'e']);
    expect(voters.majorityOf(among('a', 'b'))).toBe(false);
    expect(voters.majorityOf(among('a', 'c', 'd'))).toBe(true);
    expect(voters.majorityOf(among('c', 'd', 'e'))).toBe(false);
  });

  it('counts a duplicate name once', () => {
    expect(new Voters(['a', 'a', 'b']).majorityOf(among('a'))).toBe(false);
  });

  it('is unaffected by later changes to the array passed to the constructor', () => {
    const names = ['a', 'b', 'c'];
    const voters = new Voters(names);
    names.push('d', 'e');
    expect(voters.all).toEqual(['a', 'b', 'c']);
    expect(voters.majorityOf(among('a', 'b'))).toBe(true);
  });

  it.each([[[]], [[['a'], []]]])('rejects an empty set, or no set at all: %j', (sets) => {
    expect(() => new Voters(...sets)).toThrow(RangeError);
  });
});
