import { describe, expect, it } from 'vitest';
import { Tombstones } from './tombstones.ts';

describe('Tombstones', () => {
  it('list() returns the entries passed to the constructor and the entries added later', () => {
    const tombstones = new Tombstones(10, [{ id: 'a', generation: 3 }]);
    tombstones.add({ id: 'b', generation: 1, leftState: null });
    expect(tombstones.list()).toEqual([
      { id: 'a', generation: 3 },
      { id: 'b', generation: 1 },
    ]);
  });

  it('add() never lowers the generation of an existing tombstone', () => {
    const tombstones = new Tombstones(10, [{ id: 'a', generation: 3 }]);
    tombstones.add({ id: 'a', generation: 2, leftState: null });
    expect(tombstones.get('a')?.generation).toBe(3);
    tombstones.add({ id: 'a', generation: 4, leftState: null });
    expect(tombstones.get('a')?.generation).toBe(4);
  });

  it('drops the oldest tombstone when over capacity', () => {
    const tombstones = new Tombstones(2, []);
    for (const id of ['a', 'b', 'a', 'c']) tombstones.add({ id, generation: 1, leftState: null });
    expect(tombstones.list().map(({ id }) => id)).toEqual(['a', 'c']);
  });
});
