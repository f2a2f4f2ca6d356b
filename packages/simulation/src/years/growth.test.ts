import { describe, expect, it } from 'vitest';
import { countEntries } from './count-entries.ts';
import { checkGrowth, type Figure } from './growth.ts';

const found = (name: string, first: Figure, second: Figure): string[] =>
  checkGrowth(new Map([[name, first]]), new Map([[name, second]])).map(({ message }) => message);

describe('checkGrowth', () => {
  it.each([
    ['the data records', 'bytes', 1000, 2000, 1300],
    ['the files of a node', 'files', 10, 20, 14],
    ['a node: Reach.#pingedAt', 'entries', 0, 13, 12],
  ] as const)('reports %s that grew, but not those that only varied', (name, unit, first, grown, varied) => {
    expect(found(name, { unit, value: first }, { unit, value: grown })).toEqual([expect.stringContaining(name)]);
    expect(found(name, { unit, value: first }, { unit, value: varied })).toEqual([]);
  });

  it('lets a figure that has a declared limit grow up to that limit', () => {
    const [name, unit] = ['a node: Topology.state former', 'entries'] as const;
    expect(found(name, { unit, value: 1 }, { unit, value: 2048, largest: 1024 })).toEqual([]);
    expect(found(name, { unit, value: 1025 }, { unit, value: 1025 })).toEqual([
      expect.stringContaining('bound of 1024'),
    ]);
  });

  it('lets a node hold a few earlier rings, but not ever more', () => {
    const rings = (count: number): Figure => ({ unit: 'entries', value: 32 * count, largest: 8 });
    expect(found('a node: Placement.owners', rings(2), rings(4))).toEqual([]);
    expect(found('a node: Placement$1.owners', rings(2), rings(4))).toEqual([]);
    expect(found('a node: Placement.owners', rings(9), rings(9))).toEqual([expect.stringContaining('288 entries')]);
  });

  it.each([
    ['a node: IncomingRanges.#records', 'entries', 24],
    ['the taking records', 'bytes', 432],
  ] as const)('lets %s fill up to one for each range, and no further', (name, unit, full) => {
    expect(found(name, { unit, value: 1 }, { unit, value: full })).toEqual([]);
    expect(found(name, { unit, value: full }, { unit, value: full + 1 })).toEqual([expect.stringContaining(name)]);
  });
});

describe('countEntries', () => {
  class Outside {
    readonly ignored = new Set(['a']);
  }

  class Holder {
    readonly #names = new Map([...'abc'].map((name, index) => [name, index]));
    readonly #numbers = new Map(Array.from({ length: 1000 }, (_, number) => [number, number]));
    readonly plain = { ids: ['a', 'b'] };
    readonly slots = Array.from({ length: 64 }, (_, index) => (index < 3 ? 'undefined' : undefined));
    readonly outside = new Outside();
    readonly has: (name: string) => boolean;

    constructor() {
      const seen = new Set([...'abcde']);
      this.has = (name) => seen.has(name) || this.#names.has(name) || this.#numbers.has(name.length);
    }
  }

  it('counts the entries in private fields, closures and maps of numbers, and stops at the given boundaries', {
    tags: 'thorough',
  }, async () => {
    const [entries] = await countEntries([new Holder()], [Outside]);
    const sizes = Object.fromEntries(entries ?? []);
    expect(sizes).toMatchObject({ 'Holder.#names': [3], 'Holder.plain ids': [2], 'Holder.has seen': [5] });
    expect(sizes['Holder.slots']).toEqual([3]);
    expect(sizes['Holder.#numbers']?.[0]).toBeGreaterThanOrEqual(250);
    expect(sizes['Holder.#numbers']?.[0]).toBeLessThanOrEqual(1000);
    expect(sizes).not.toHaveProperty(['Outside.ignored']);
  });
});
