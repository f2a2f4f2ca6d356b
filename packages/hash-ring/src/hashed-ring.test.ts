import { describe, expect, it } from 'vitest';
import { hashedRing } from './hashed-ring.ts';
import { planMovement } from './plan-movement.ts';
import { shares } from './shares.ts';
import { numbered } from './testing/server-arbitraries.test.ts';

describe('hashedRing()', () => {
  it('returns the same ring for the same servers in any order', () => {
    const servers = numbered(7, (i) => ({ weight: 1 + i / 2 }));
    expect(hashedRing({ servers: [...servers].reverse() })).toEqual(hashedRing({ servers }));
  });

  it('gives shares that approach the weights as the number of virtual nodes grows', () => {
    const servers = numbered(10, (i) => ({ weight: [1, 2, 4][i % 3]! }));
    const total = servers.reduce((sum, server) => sum + server.weight, 0);
    const worst = (vnodesPerWeight: number): number =>
      Math.max(
        ...shares(hashedRing({ servers, vnodesPerWeight }), 1).map(({ server, primaryShare }) =>
          Math.abs(primaryShare / (server.weight / total) - 1),
        ),
      );
    expect(worst(1000)).toBeLessThan(0.15);
    expect(worst(1000)).toBeLessThan(worst(10));
  });

  it.each([1e-9, 0.001, 2 ** 36, 1e307])(
    'with vnodesPerServer, returns the same owners if all weights are multiplied by %d',
    (unit) => {
      const ownersAt = (scale: number): Uint16Array =>
        hashedRing({ servers: numbered(3, (i) => ({ weight: scale * 2 ** i })), vnodesPerServer: 70 }).owners();
      expect(ownersAt(unit)).toEqual(ownersAt(1));
      expect([0, 1, 2].map((server) => ownersAt(unit).filter((owner) => owner === server).length)).toEqual([
        30, 60, 120,
      ]);
    },
  );

  it('takes vnodesPerServer or vnodesPerWeight, but not both', () => {
    const servers = numbered(3);
    expect(hashedRing({ servers, vnodesPerServer: 100 }).toJSON()).toEqual(hashedRing({ servers }).toJSON());
    expect(() => hashedRing({ servers, vnodesPerServer: 1, vnodesPerWeight: 1 })).toThrow(
      'only one of vnodesPerWeight and vnodesPerServer',
    );
    expect(() => hashedRing({ servers, vnodesPerServer: NaN })).toThrow('vnodesPerServer must be a number > 0');
  });

  it('moves copies only to the new server on a join, without knowing the previous ring (Karger 1997: monotone)', () => {
    const before = hashedRing({ servers: numbered(5) });
    const after = hashedRing({ servers: numbered(6) });
    const plan = planMovement(before, after, 3);
    expect(new Set(plan.moves.map((move) => move.target.id))).toEqual(new Set(['s05']));
    const share = shares(after, 3).find(({ server }) => server.id === 's05')!.copyShare;
    expect(plan.share).toBeCloseTo(share, 9);
  });

  it('gives a colliding token to the server with the lower id, and rounds a tiny weight up to one virtual node', () => {
    const ring = hashedRing({ servers: numbered(2, () => ({ weight: 0.001 })), hash: () => 7 });
    expect(ring.partitions).toBe(1);
    expect(ring.ownerOf(0).id).toBe('s00');
    expect(ring.rangeOf(0)).toEqual({ first: 8, last: 7 });
    expect(ring.partitionOf(8)).toBe(0);
  });
});
