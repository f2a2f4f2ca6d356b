// @module-tag thorough
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { allocate, allocateInSteps } from './allocate.ts';
import { primaryQuotas, sharesForAll } from './allocation/primary-quotas.ts';
import { hashedRing } from './hashed-ring.ts';
import { idealCopies } from './ideal-copies.ts';
import { ringOf } from './ring-of.ts';
import type { Server } from './ring/server.ts';
import { balanceOf, changesOf, movementOf, type Step } from './testing/changes.ts';
import { arbitraryServers, numbered } from './testing/server-arbitraries.test.ts';

const copiesCount = fc.integer({ min: 1, max: 5 });
const twenty: fc.Arbitrary<Step[]> = fc.array(fc.record({ join: fc.boolean(), which: fc.nat(100) }), {
  minLength: 20,
  maxLength: 20,
});

describe('allocate() without a previous ring', () => {
  it('gives each server the floor or ceiling of its share of partitions, and copies within max(5 %, 2) of the ideal', async () => {
    const partitions = fc.constantFrom(64, 128, 256, 256, 256, 512, 1024);
    await fc.assert(
      fc.property(arbitraryServers({ maxServers: 50 }), partitions, copiesCount, (servers, q, copies) => {
        const balance = balanceOf(allocate({ servers, partitions: q, copies }), copies);
        expect(balance.offQuota).toEqual([]);
        expect(balance.worstDeviation).toBeLessThanOrEqual(1);
      }),
      { numRuns: 30, seed: 1 },
    );
  });

  it('returns the same ring for the same servers in any order', async () => {
    await fc.assert(
      fc.property(arbitraryServers({ maxServers: 20 }), copiesCount, (servers, copies) => {
        const reversed = [...servers].reverse();
        expect(allocate({ servers: reversed, copies }).owners()).toEqual(allocate({ servers, copies }).owners());
      }),
      { numRuns: 8 },
    );
  });

  it('balances the copies within each data centre', () => {
    const servers = numbered(12, (i) => ({
      dataCentre: i < 5 ? 'west' : 'east',
      rack: `r${i % 4}`,
      weight: 1 + (i % 3),
    }));
    const copies = { west: 2, east: 3 };
    const ring = allocate({ servers, copies });
    const ideals = idealCopies(servers, 256, copies);
    const held = new Map(servers.map(({ id }) => [id, 0]));
    for (let p = 0; p < 256; p++)
      for (const { id } of ring.preferenceLists(copies).of(p)) held.set(id, held.get(id)! + 1);
    for (const [id, ideal] of ideals) {
      expect(Math.abs(held.get(id)! - ideal)).toBeLessThanOrEqual(Math.max(2, 0.05 * ideal));
    }
  });

  it('gives every server a partition if there are enough, and a single partition to one server', () => {
    const ring = allocate({ servers: numbered(64, (i) => ({ weight: 1 + (i % 8) })), partitions: 64 });
    expect(new Set(ring.owners()).size).toBe(64);
    expect(allocate({ servers: numbered(3), partitions: 1 }).preferenceList(0, 3)).toHaveLength(1);
  });

  it('spreads the load of a down server: each of 10 servers has at least 6 different first fallbacks', () => {
    const ring = allocate({ servers: numbered(10) });
    const lists = ring.preferenceLists(3);
    for (const down of ring.servers) {
      const heirs = new Set<string>();
      for (let p = 0; p < 256; p++) {
        if (lists.of(p).includes(down))
          for (const heir of lists.fallbacks(p)) {
            heirs.add(heir.id);
            break;
          }
      }
      expect(heirs.size).toBeGreaterThanOrEqual(6);
    }
  });
});

describe('allocate() with a previous ring', () => {
  it('keeps the ring balanced over 20 joins and leaves, with even or uneven racks', async () => {
    await fc.assert(
      fc.property(
        arbitraryServers({ minServers: 20, maxServers: 20 }),
        fc.integer({ min: 1, max: 9 }),
        twenty,
        copiesCount,
        (servers, atFirst, steps, copies) => {
          for (const { to } of changesOf(servers, atFirst, steps, 256, copies)) {
            const balance = balanceOf(to, copies);
            expect(balance.offQuota).toEqual([]);
            expect(balance.worstDeviation).toBeLessThanOrEqual(1);
          }
        },
      ),
      { numRuns: 2, seed: 2 },
    );
  });

  it('moves at most max(1.05 × ideal, ideal + N) copies, and sends 95 % of the moves of a join to the new server', async () => {
    await fc.assert(
      fc.property(
        arbitraryServers({ minServers: 20, maxServers: 20, maxRacks: 0 }),
        fc.integer({ min: 3, max: 9 }),
        twenty,
        fc.constantFrom(1, 2, 3),
        (servers, atFirst, steps, copies) => {
          for (const change of changesOf(servers, atFirst, steps, 256, copies)) {
            const { moved, ideal, toJoiner } = movementOf(change);
            expect(moved).toBeLessThanOrEqual(Math.max(1.05 * ideal, ideal + copies));
            if (change.joined !== undefined) expect(toJoiner).toBeGreaterThanOrEqual(0.95 * moved);
          }
        },
      ),
      { numRuns: 4, seed: 3 },
    );
  });

  it('meets the movement limit and the 95 % target for joins if the racks are about equal in size', () => {
    const servers = numbered(14, (i) => ({ rack: `r${i % 4}` }));
    const joins = Array.from({ length: 6 }, () => ({ join: true, which: 0 }));
    for (const change of changesOf(servers, 8, joins, 256, 3)) {
      const { moved, ideal, toJoiner } = movementOf(change);
      expect(moved).toBeLessThanOrEqual(Math.max(1.05 * ideal, ideal + 3));
      expect(toJoiner).toBeGreaterThanOrEqual(0.95 * moved);
    }
  });

  it('searches again if the first search sends under 95 % of the moves to the new server', () => {
    const weights = [4, 4, 1, 2, 2, 2, 2, 1];
    const racks = ['r1', 'r0', 'r1', 'r1', 'r0', 'r1', 'r1', 'r1'];
    const servers = weights.map((weight, i) => ({ id: `s${i}`, weight, rack: racks[i]! }));
    const joined = servers.at(-1)!;
    const table = '6350406111210316645611304440551402206556301030301200451501310116';
    const from = ringOf(servers.slice(0, -1), [...table].map(Number));
    const to = allocate({ servers, copies: 3, previous: from });
    const { moved, toJoiner } = movementOf({ from, to, joined, copies: 3 });
    expect(toJoiner).toBeGreaterThanOrEqual(0.95 * moved);
    expect(balanceOf(to, 3)).toMatchObject({ offQuota: [] });
    expect(balanceOf(to, 3).worstDeviation).toBeLessThanOrEqual(1);
  });

  it('is deterministic, and returns the previous ring if the servers are unchanged', () => {
    const servers = numbered(9, (i) => ({ weight: 1 + (i % 3) }));
    const before = allocate({ servers: servers.slice(1) });
    const some = allocate({ servers, previous: before });
    expect(allocate({ servers: [...servers].reverse(), previous: before }).owners()).toEqual(some.owners());
    expect(allocate({ servers: [...servers].reverse(), previous: some })).toBe(some);
  });

  it('returns the same ring as allocateInSteps(), which yields between steps', () => {
    const options = { servers: numbered(9), previous: allocate({ servers: numbered(8) }) };
    const steps = allocateInSteps(options);
    let count = 0;
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) count += 1;
    expect(count).toBeGreaterThan(1);
    expect(step.value.owners()).toEqual(allocate(options).owners());
  });

  it('rebalances after a change of weight, with at most 1.1 times the ideal movement', () => {
    const before = allocate({ servers: numbered(8) });
    const servers = numbered(8, (i) => ({ weight: i === 3 ? 2 : 1 }));
    const to = allocate({ servers, previous: before });
    expect(balanceOf(to, 3)).toMatchObject({ offQuota: [] });
    expect(balanceOf(to, 3).worstDeviation).toBeLessThanOrEqual(1);
    const { moved, ideal } = movementOf({ from: before, to, joined: undefined, copies: 3 });
    expect(moved).toBeLessThanOrEqual(1.1 * ideal);
  });

  it('gives no server a second partition while another server has no partition, whatever the weights', async () => {
    const weighed = (weights: number[]) => numbered(weights.length, (i) => ({ weight: weights[i]! }));
    const previous = allocate({ servers: numbered(3) });
    expect(new Set(allocate({ servers: weighed([1000, 1, 1]), previous }).owners()).size).toBe(3);
    const weights = fc.array(fc.constantFrom(0.01, 1, 3, 1000), { minLength: 3, maxLength: 12 });
    await fc.assert(
      fc.property(weights, fc.constantFrom(8, 64), (drawn, partitions) => {
        const shares = sharesForAll(weighed(drawn), partitions);
        const { quota } = primaryQuotas(shares, partitions, new Int32Array(drawn.length));
        expect(quota.filter((owned) => owned > 0)).toHaveLength(Math.min(drawn.length, partitions));
      }),
    );
  });

  it('balances a ring from ringOf(), also if every server is replaced at once', () => {
    const stranger = ringOf(
      numbered(2),
      Array.from({ length: 64 }, (_, i) => (i < 32 ? 0 : 1)),
    );
    const others: Server[] = numbered(5).map((server) => ({ ...server, id: `new ${server.id}` }));
    for (const servers of [others, [...numbered(2), ...others]]) {
      const ring = allocate({ servers, previous: stranger });
      expect(ring.partitions).toBe(64);
      expect(balanceOf(ring, 3).offQuota).toEqual([]);
      expect(balanceOf(ring, 3).worstDeviation).toBeLessThanOrEqual(1);
    }
  });

  it('rejects another partition count, a hashed ring as `previous`, and invalid counts', () => {
    const servers = numbered(2);
    const previous = allocate({ servers, partitions: 64 });
    const differ = expect.objectContaining({ code: 'RINGS_DIFFER' }) as Error;
    expect(() => allocate({ servers, partitions: 128, previous })).toThrow(differ);
    expect(() => allocate({ servers, previous: hashedRing({ servers, vnodesPerWeight: 4 }), partitions: 8 })).toThrow(
      differ,
    );
    expect(() => allocate({ servers, partitions: 100 })).toThrow(/power of two/);
    expect(() => allocate({ servers, copies: 0 })).toThrow(/integer from 1/);
  });
});
