import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { bytes, text } from '../../testing/store.ts';
import { EntryArena } from './entry-arena.ts';
import { KeyTable } from './key-table.ts';
import { KIND_PUT } from './log-entry.ts';
import { EntryWalk } from './entry-walk.ts';
import { OrderedEntries } from './ordered-entries.ts';
import { SlabPool } from './slab-pool.ts';

const NONE = new Uint8Array(0);

/** A key table over an arena of keys without values. The test chooses the hashes, so that probe sequences are long. */
class Keys {
  readonly arena: EntryArena = new EntryArena(new SlabPool(4096, 0));
  readonly table: KeyTable = new KeyTable(this.arena);
  readonly hashes: number;
  #names: string[] = [];

  /** `hashes` is the number of distinct hash values. */
  constructor(hashes: number) {
    this.hashes = hashes;
    this.arena.beginGroup(0);
  }

  hashOf(name: string): number {
    return (Number(name) % this.hashes) * 0x01000000 + (Number(name) % this.hashes);
  }

  add(name: string): void {
    const entry = this.arena.append(KIND_PUT, bytes(name), NONE, 0, NONE);
    const isNew = this.table.add(entry, this.hashOf(name));
    expect(isNew).toBe(!this.#names.includes(name));
    this.#names.push(name);
  }

  forgetLast(): void {
    const name = this.#names.pop();
    if (name === undefined) return;
    expect(this.table.removeLast(this.#names.length)).toBe(!this.#names.includes(name));
    this.arena.truncate(this.#names.length);
  }

  expectAsList(): void {
    expect(this.table.keys).toBe(new Set(this.#names).size);
    for (let name = 0; name < 50; name++) {
      for (const limit of [-5, 0, Math.floor(this.#names.length / 2), Infinity]) {
        const expected = this.#names.findLastIndex((each, entry) => each === String(name) && entry <= limit);
        expect(this.table.find(bytes(String(name)), this.hashOf(String(name)), limit)).toBe(expected);
      }
    }
  }
}

describe('key table', () => {
  it('finds each version of each key after any additions and removals, with few or many hash collisions', {
    tags: 'thorough',
  }, async () => {
    const step = fc.oneof(
      { weight: 4, arbitrary: fc.array(fc.nat(49).map(String), { maxLength: 60 }) },
      { weight: 1, arbitrary: fc.nat(80) },
      { weight: 1, arbitrary: fc.record({ reserve: fc.nat(2000) }) },
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 6 }), fc.constantFrom(1, 3, 1000), (steps, hashes) => {
        const keys = new Keys(hashes);
        for (const each of steps) {
          if (typeof each === 'object' && 'reserve' in each) keys.table.reserve(each.reserve);
          else if (typeof each === 'number') for (let i = 0; i < each; i++) keys.forgetLast();
          else for (const name of each) keys.add(name);
          keys.expectAsList();
        }
      }),
    );
  });

  it('grows beyond its initial size, and is empty after all entries are removed', () => {
    const keys = new Keys(7);
    for (let i = 0; i < 600; i++) keys.add(String(i));
    keys.expectAsList();
    for (let i = 0; i < 600; i++) keys.forgetLast();
    expect(keys.table.keys).toBe(0);
    keys.expectAsList();
  });
});

describe('ordered entries', () => {
  const name = fc.stringMatching(/^[a-d]{0,5}$/);
  const beyond = (order: OrderedEntries, key: Uint8Array | undefined, inclusive: boolean, reverse: boolean): number => {
    const walk = new EntryWalk(order, reverse);
    walk.goTo(key, inclusive);
    return walk.next();
  };

  it('behave like a sorted array under any mix of additions, removals and seeks', async () => {
    const step = fc.oneof(
      fc.record({ add: fc.array(name, { maxLength: 600 }) }),
      fc.record({ remove: fc.nat(400) }),
      fc.record({ ask: fc.option(name, { nil: undefined }), inclusive: fc.boolean() }),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 14 }), (steps) => {
        const arena = new EntryArena(new SlabPool(4096, 0));
        arena.beginGroup(0);
        const order = new OrderedEntries(arena);
        const named = (entry: number): string | undefined => (entry < 0 ? undefined : text(arena.key(entry)));
        const added: string[] = [];
        for (const each of steps) {
          if ('add' in each) {
            for (const fresh of new Set(each.add)) {
              if (added.includes(fresh)) continue;
              order.add(arena.append(KIND_PUT, bytes(fresh), NONE, 0, NONE));
              added.push(fresh);
            }
          } else if ('remove' in each) {
            for (let i = 0; i < each.remove && added.length > 0; i++) {
              order.remove(added.length - 1);
              added.pop();
              arena.truncate(added.length);
            }
          } else {
            const { ask, inclusive } = each;
            const at = ask === undefined ? undefined : bytes(ask);
            const sorted = [...added].sort();
            const above = sorted.find((m) => ask === undefined || m > ask || (inclusive && m === ask));
            const below = sorted.findLast((m) => ask === undefined || m < ask || (inclusive && m === ask));
            expect(named(beyond(order, at, inclusive, false))).toBe(above);
            expect(named(beyond(order, at, inclusive, true))).toBe(below);
          }
        }
        expect(order.all().map(named)).toEqual([...added].sort());
      }),
      { numRuns: 60 },
    );
  });

  it('append many keys that follow all others without searching for the position of each', () => {
    const arena = new EntryArena(new SlabPool(4096, 0));
    arena.beginGroup(0);
    const order = new OrderedEntries(arena);
    const add = (i: number): void =>
      order.add(arena.append(KIND_PUT, bytes(String(i).padStart(4, '0')), NONE, 0, NONE));
    for (let i = 0; i < 300; i++) add(i);
    expect(order.all()).toHaveLength(300);
    for (let i = 300; i < 5000; i++) add(i);
    const compare = vi.spyOn(arena, 'compareKey');
    expect(order.all().map((entry) => Number(text(arena.key(entry))))).toEqual(
      Array.from({ length: 5000 }, (_, i) => i),
    );
    expect(compare).not.toHaveBeenCalled();
  });

  it('stay in order over thousands of single insertions', () => {
    const arena = new EntryArena(new SlabPool(4096, 0));
    arena.beginGroup(0);
    const order = new OrderedEntries(arena);
    const added = Array.from({ length: 5000 }, (_, i) => String((i * 7919) % 5000).padStart(4, '0'));
    for (const each of added) {
      order.add(arena.append(KIND_PUT, bytes(each), NONE, 0, NONE));
      beyond(order, bytes(each), true, false);
    }
    expect(order.all().map((entry) => text(arena.key(entry)))).toEqual([...added].sort());
  });
});
