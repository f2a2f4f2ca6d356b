import { describe, expect, it } from 'vitest';
import { allocate } from './allocate.ts';
import { ringOf } from './ring-of.ts';
import type { Server } from './ring/server.ts';
import { balanceOf, movementOf } from './testing/changes.ts';
import { balancedRings, greatestPartToJoiners } from './testing/every-ring.ts';
import { leastMoves } from './testing/movement-bound.ts';

/**
 * Shows why the limit on movement is a goal, not a guarantee. Servers a to e, of weights 1, 2, 3, 4 and 2, share 64 partitions
 * with three copies each, and the ring is balanced. Then e leaves. Server d must now hold nearly every partition, and the
 * partitions that d owns determine which ones it holds.
 */
describe('a leave after which balance costs more than 1.05 times the ideal movement', () => {
  const weights = [1, 2, 3, 4, 2];
  const servers = weights.map((weight, i) => ({ id: 'abcde'.charAt(i), weight }));
  const table = '4422331332423433231131113003222424233311132423313423003013422442';
  const from = ringOf(servers, [...table].map(Number));
  const left = servers.slice(0, 4);
  const to = allocate({ servers: left, previous: from });
  const { moved, ideal } = movementOf({ from, to, joined: undefined, copies: 3 });

  it('starts from a balanced ring that meets all quotas', () => {
    expect(balanceOf(from, 3).offQuota).toEqual([]);
    expect(balanceOf(from, 3).worstDeviation).toBeLessThanOrEqual(1);
  });

  it('forces any allocator to move at least 41 copies, although the goal is 35', () => {
    const prices = { copies: [0.361, 0.361, -0.643, 0], owned: [-0.027, -0.025, -0.017, -0.025] };
    expect(Math.max(1.05 * ideal, ideal + 3)).toBeCloseTo(35, 3);
    expect(leastMoves(from, left, 3, prices)).toBeGreaterThan(40);
  });

  it('is balanced by allocate() with at most 44 moves', () => {
    expect(balanceOf(to, 3).worstDeviation).toBeLessThanOrEqual(1);
    expect(moved).toBeLessThanOrEqual(44);
  });

  it('leastMoves() stays at or below the actual number of moves for different Lagrange multipliers', () => {
    for (const price of [0, 0.2, -0.4]) {
      const prices = { copies: [price, 0, -price, price], owned: [0, price, 0, -price] };
      expect(leastMoves(from, left, 3, prices)).toBeLessThanOrEqual(moved);
    }
  });
});

/**
 * Servers a and b of one rack and c of another share 8 partitions, two copies each, all equal; then d joins the rack of
 * c. Each partition keeps one copy on a or b. If nothing but d may gain copies, those stay where they are: on a, b, a,
 * b, a for partitions 0 to 4 and on b for the rest. They lie on whichever of the two the walk meets first, so a, b, a,
 * b, a must own partitions 0 to 4 and b must own partition 7. That leaves 5 and 6 for c and d, and whichever of them
 * comes first clockwise holds seven of the eight copies of their rack, or all: 4 was the ideal, and 6 the most. So
 * somebody else gains a copy, and with at most 8 moves to d that is more than 5 % of all.
 */
describe('a join in which no allocator can send 95 % of the moves to the new server', () => {
  const servers: Server[] = [
    { id: 'a', weight: 1, rack: 'r1' },
    { id: 'b', weight: 1, rack: 'r1' },
    { id: 'c', weight: 1, rack: 'r2' },
  ];
  const joined: Server = { id: 'd', weight: 1, rack: 'r2' };
  const from = ringOf(servers, [...'01010221'].map(Number));

  it('starts from a balanced ring that meets all quotas', () => {
    expect(balanceOf(from, 2).offQuota).toEqual([]);
    expect(balanceOf(from, 2).worstDeviation).toBeLessThanOrEqual(1);
  });

  it('sends at most 6/7 of the moves to the new server, in every possible balanced ring', { tags: 'thorough' }, () => {
    expect(greatestPartToJoiners(from, [...servers, joined], 2)).toBeCloseTo(6 / 7, 9);
  });

  it('is still balanced by allocate(), with at most 2 moves above the ideal', () => {
    const to = allocate({ servers: [...servers, joined], previous: from, copies: 2 });
    expect(balanceOf(to, 2).offQuota).toEqual([]);
    expect(balanceOf(to, 2).worstDeviation).toBeLessThanOrEqual(1);
    const { moved, ideal } = movementOf({ from, to, joined, copies: 2 });
    expect(moved).toBeLessThanOrEqual(ideal + 2);
  });

  // Omitted cases: with one server, or no more servers than copies, only the new server can gain copies.
  it.each([
    { partitions: 4, before: 2, copies: 1 },
    { partitions: 8, before: 2, copies: 1 },
    { partitions: 4, before: 3, copies: 1 },
    { partitions: 4, before: 3, copies: 2 },
  ])(
    'has no smaller example with equal servers: $partitions partitions, $before servers, $copies copies',
    { tags: 'thorough' },
    ({ partitions, before, copies }) => {
      let rings = 0;
      for (const racks of waysToShareRacks(before + 1)) {
        const all = racks.map((rack, i) => ({ id: 'abcd'.charAt(i), weight: 1, rack: `r${rack}` }));
        const after = balancedRings(all, partitions, copies);
        for (const ring of balancedRings(all.slice(0, before), partitions, copies)) {
          const onlyJoinerGains = after.some(({ holders }) =>
            holders.every((bits, partition) => (bits & ~((ring.holders[partition] ?? 0) | (1 << before))) === 0),
          );
          expect(onlyJoinerGains).toBe(true);
          rings++;
        }
      }
      expect(rings).toBeGreaterThan(0);
    },
  );
});

/** Returns every way to group the servers into racks. In the last one, each server has its own rack. */
function waysToShareRacks(servers: number): number[][] {
  if (servers === 1) return [[0]];
  return waysToShareRacks(servers - 1).flatMap((racks) =>
    Array.from({ length: Math.max(...racks) + 2 }, (_, rack) => [...racks, rack]),
  );
}
