import { availableParallelism } from 'node:os';
import { describe, expect, it } from 'vitest';
import { plantedBugs } from '../planted-bugs/all-planted-bugs.ts';
import { parseArguments, usage, UsageError } from './arguments.ts';

describe('parseArguments', () => {
  it('defaults to 50 new seeds of the mixed scenario', () => {
    const defaults = {
      scenario: 'mixed',
      seed: expect.any(Number) as number,
      count: 50,
      json: false,
      jobs: Math.max(2, availableParallelism()),
      bugSearch: true,
      without: [],
    };
    expect(parseArguments([])).toEqual({ ...defaults, bug: undefined, trace: undefined, members: [], renewSeeds: [] });
    expect(new Set([1, 2, 3].map(() => parseArguments([])?.seed)).size).toBeGreaterThan(1);
  });

  it('accepts the arguments of a replay command', () => {
    const args = parseArguments('--scenario mixed --seed 77 --count 1 --json --without loss,crash'.split(' '));
    expect(args).toMatchObject({ scenario: 'mixed', seed: 77, count: 1, json: true, without: ['loss', 'crash'] });
  });

  it('turns the search for planted bugs off', () => {
    expect(parseArguments(['--no-bug-search'])?.bugSearch).toBe(false);
  });

  it('reads the bugs whose seeds are to be renewed: either the named bugs or all bugs', () => {
    const renewed = (list: string) => parseArguments(['--renew-seeds', list])?.renewSeeds;
    expect(renewed('removes-rack,erases-early')).toEqual(['erases-early', 'removes-rack']);
    expect(renewed('stale')).toHaveLength(plantedBugs.length);
  });

  it.each([
    [
      '--scenario wild',
      '--scenario must be one of eventual, strong, siblings, mixed, calm, membership, watch, strong-watch, centres, atomic, unattended, replacement, collections, overload, recovery, maintenance, restore, latency, timestamps, scaling, links, years, erasure, got wild',
    ],
    ['--count 0', '--count must be an integer from 1 to 1000000, got 0'],
    ['--seed x', '--seed must be an integer'],
    ['--jobs 1', '--jobs must be an integer from 2 to 256, got 1'],
    ['--bug nothing', '--bug must be one of absent-without-owners'],
    ['--renew-seeds nothing', '--renew-seeds must be one of stale, absent-without-owners'],
    ['--members 10,many', '--members must be an integer from 1 to 1024, got many'],
    ['--without rain', '--without must be one of loss'],
    ['--trace file', '--trace writes down one seed: add --count 1'],
    ['--colour', 'colour'],
    ['17', '17'],
  ])('refuses %s, and names the argument', (line, message) => {
    expect(() => parseArguments(line.split(' '))).toThrow(UsageError);
    expect(() => parseArguments(line.split(' '))).toThrow(message);
  });

  it('recognises a request for help', () => {
    expect(parseArguments(['--help'])).toBeUndefined();
    expect(usage).toContain('--scenario');
  });
});
