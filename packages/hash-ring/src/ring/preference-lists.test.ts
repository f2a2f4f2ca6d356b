import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { arbitraryServers, numbered } from '../testing/server-arbitraries.test.ts';
import { PreferenceLists } from './preference-lists.ts';
import { ringOf } from '../ring-of.ts';
import type { Ring } from './ring.ts';
import type { Server } from './server.ts';

/** Generates rings with random owner tables, including tables that no allocator would produce. */
const anyRing = (maxDataCentres = 0): fc.Arbitrary<Ring> =>
  arbitraryServers({ maxServers: 9, maxDataCentres }).chain((servers) =>
    fc.array(fc.nat(servers.length - 1), { minLength: 32, maxLength: 32 }).map((owners) => ringOf(servers, owners)),
  );
const ids = (servers: Iterable<Server>): string[] => [...servers].map((server) => server.id);
const rackOf = (server: Server): string => server.rack ?? `alone: ${server.id}`;

function owning(ring: Ring): Server[] {
  const owners = new Set(ring.owners());
  return ring.servers.filter((_, index) => owners.has(index));
}

function tally(names: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1);
  return counts;
}

describe('a preference list', () => {
  it('has N distinct servers, or all servers if there are fewer, and starts with the owner (Dynamo §4.3)', async () => {
    await fc.assert(
      fc.property(anyRing(), fc.integer({ min: 1, max: 6 }), (ring, copies) => {
        for (let p = 0; p < ring.partitions; p++) {
          const list = ring.preferenceLists(copies).of(p);
          expect(new Set(ids(list)).size).toBe(Math.min(copies, owning(ring).length));
          expect(list[0]).toBe(ring.ownerOf(p));
        }
      }),
    );
  });

  it('uses racks evenly: no rack holds two copies more than a rack that has an unused server', {
    tags: 'thorough',
  }, async () => {
    await fc.assert(
      fc.property(anyRing(), fc.integer({ min: 1, max: 6 }), (ring, copies) => {
        const sizes = tally(owning(ring).map(rackOf));
        for (let p = 0; p < ring.partitions; p++) {
          const used = tally(ring.preferenceLists(copies).of(p).map(rackOf));
          for (const most of used.values()) {
            for (const [rack, size] of sizes) {
              const here = used.get(rack) ?? 0;
              expect(here >= size || most - here <= 1).toBe(true);
            }
          }
        }
      }),
    );
  });

  it('follows the clockwise order of owners if there are no racks, and fallbacks() continues that order', async () => {
    await fc.assert(
      fc.property(anyRing(), fc.integer({ min: 1, max: 6 }), (ring, copies) => {
        const bare = ringOf(
          ring.servers.map(({ id, weight }) => ({ id, weight })),
          ring.owners(),
        );
        const lists = bare.preferenceLists(copies);
        for (let p = 0; p < bare.partitions; p++) {
          const walk = Array.from({ length: bare.partitions }, (_, i) => bare.ownerOf((p + i) % bare.partitions).id);
          expect([...ids(lists.of(p)), ...ids(lists.fallbacks(p))]).toEqual([...new Set(walk)]);
        }
      }),
    );
  });

  it('counts copies in each data centre, and leaves other data centres out', async () => {
    await fc.assert(
      fc.property(anyRing(3), fc.integer({ min: 1, max: 3 }), fc.integer({ min: 1, max: 3 }), (ring, some, others) => {
        const lists = ring.preferenceLists({ dc0: some, dc1: others });
        const sizes = tally(owning(ring).map((server) => server.dataCentre ?? ''));
        for (let p = 0; p < ring.partitions; p++) {
          const used = tally(lists.of(p).map((server) => server.dataCentre ?? ''));
          expect(used.get('dc0') ?? 0).toBe(Math.min(some, sizes.get('dc0') ?? 0));
          expect(used.get('dc1') ?? 0).toBe(Math.min(others, sizes.get('dc1') ?? 0));
          expect(used.get('dc2')).toBeUndefined();
        }
      }),
    );
  });

  it('skips servers of a used rack while an unused rack remains, then takes the nearest skipped server', () => {
    const racks = ['x', 'x', 'y', 'x'];
    const ring = ringOf(
      numbered(4, (i) => ({ rack: racks[i]! })),
      [0, 1, 2, 3],
    );
    expect(ids(ring.preferenceLists(2).of(0))).toEqual(['s00', 's02']);
    expect(ids(ring.preferenceLists(3).of(0))).toEqual(['s00', 's02', 's01']);
    expect(ids(ring.preferenceLists(2).fallbacks(0))).toEqual(['s01', 's03']);
  });

  it('treats the same rack name in two data centres as two racks', () => {
    const ring = ringOf(
      numbered(3, (i) => ({ rack: 'x', dataCentre: `dc${i % 2}` })),
      [0, 2, 1, 1],
    );
    expect(ids(ring.preferenceLists(2).of(0))).toEqual(['s00', 's01']);
  });

  it('is frozen, and so are its servers', () => {
    const list = ringOf(numbered(3), [0, 1, 2, 0]).preferenceLists(2).of(0) as Server[];
    expect(() => list.reverse()).toThrow(TypeError);
    expect(() => Object.assign(list[0]!, { weight: 9 })).toThrow(TypeError);
  });
});

it.each([1, 64])(
  'PreferenceLists needs few table reads if every server holds every partition, with runs of %d partitions per owner',
  (run) => {
    const servers = ['a', 'b', 'c'].map((id) => ({ id, weight: 1 }));
    const table = Array.from({ length: 4096 }, (_, partition) => Math.floor(partition / run) % 3);
    let steps = 0;
    const counted = new Proxy(table, { get: (owners, name) => ((steps += 1), Reflect.get(owners, name) as unknown) });
    const lists = new PreferenceLists(servers, counted, ringOf(servers, table).spreadRule(3));
    expect(lists.of(run).map(({ id }) => id)).toEqual(['b', 'c', 'a']);
    expect([...lists.fallbacks(0)]).toEqual([]);
    expect(steps).toBeLessThan(20 * table.length);
  },
);
