/** Generates servers for property tests. A failing case shrinks towards a few equal servers without racks. */
import * as fc from 'fast-check';
import type { Server } from '../ring/server.ts';

export interface ServersShape {
  readonly minServers?: number;
  readonly maxServers?: number;
  /** The maximum number of racks; 0 means no racks. Servers are assigned at random, so racks differ in size. */
  readonly maxRacks?: number;
  readonly maxDataCentres?: number;
}

/** Weights are all equal, or 1, 2 and 4, or anything from 1 to 8. */
const weights: fc.Arbitrary<fc.Arbitrary<number>> = fc.constantFrom(
  fc.constant(1),
  fc.constantFrom(1, 2, 4),
  fc.integer({ min: 100, max: 800 }).map((hundredths) => hundredths / 100),
);

export function arbitraryServers(shape: ServersShape = {}): fc.Arbitrary<Server[]> {
  const { minServers = 1, maxServers = 12, maxRacks = 6, maxDataCentres = 0 } = shape;
  return fc
    .tuple(weights, fc.integer({ min: 0, max: maxRacks }), fc.integer({ min: 0, max: maxDataCentres }))
    .chain(([weight, racks, dataCentres]) => {
      const server = fc.record({
        weight,
        rack: fc.nat(Math.max(0, racks - 1)),
        dc: fc.nat(Math.max(0, dataCentres - 1)),
      });
      return fc.array(server, { minLength: minServers, maxLength: maxServers }).map((drawn) =>
        drawn.map((each, i) => ({
          id: `s${i}`,
          weight: each.weight,
          ...(racks > 0 ? { rack: `r${each.rack}` } : {}),
          ...(dataCentres > 0 ? { dataCentre: `dc${each.dc}` } : {}),
        })),
      );
    });
}

/** Returns servers s00, s01 and so on, of weight 1. `more` overrides their fields. */
export function numbered(count: number, more: (index: number) => Partial<Server> = () => ({})): Server[] {
  return Array.from({ length: count }, (_, i) => ({ id: `s${String(i).padStart(2, '0')}`, weight: 1, ...more(i) }));
}
