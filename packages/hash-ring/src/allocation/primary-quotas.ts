/**
 * How many partitions each server owns: the floor or the ceiling of its exact share. Earlier owners do not change these bounds.
 */
import type { Server } from '../ring/server.ts';

export interface PrimaryQuotas {
  /** The target count of each server. The counts add up to the number of partitions, and stay close to the previous counts. */
  readonly quota: Int32Array;
  /**
   * The lowest and highest partition count that the search may give each server. Both are 0 or both are above 0, so that the
   * search neither adds a server to the ring nor removes one.
   */
  readonly min: Int32Array;
  readonly max: Int32Array;
}

/** A share within this floating-point error of an integer counts as that integer. */
const rounding = 1e-9;

export function sharesByWeight(servers: readonly Server[], partitions: number): Float64Array {
  const total = servers.reduce((sum, server) => sum + server.weight, 0);
  return Float64Array.from(servers, (server) => (server.weight / total) * partitions);
}

/**
 * Shares by weight, except that no server gets a second partition while another one has none. A server without a partition is in no
 * preference list, so keys could have fewer copies than there are servers for.
 */
export function sharesForAll(servers: readonly Server[], partitions: number): Float64Array {
  if (servers.length > partitions) return sharesByWeight(servers, partitions).map((exact) => Math.min(1, exact));
  let weight = servers.reduce((sum, server) => sum + server.weight, 0);
  let left = partitions;
  // The lightest servers get one partition each, and the others share what is left.
  for (const lightest of Float64Array.from(servers, (server) => server.weight).sort()) {
    if ((lightest / weight) * left >= 1 - rounding) break;
    weight -= lightest;
    left -= 1;
  }
  return Float64Array.from(servers, (server) => Math.max(1, (server.weight / weight) * left));
}

export function primaryQuotas(share: Float64Array, partitions: number, before: Int32Array): PrimaryQuotas {
  const min = Int32Array.from(share, (exact) => Math.floor(exact + rounding));
  const max = Int32Array.from(share, (exact) => Math.ceil(exact - rounding));
  const quota = before.map((owned, i) => Math.min(max[i] ?? 0, Math.max(min[i] ?? 0, owned)));
  let missing = partitions - quota.reduce((sum, each) => sum + each, 0);
  while (missing !== 0) {
    const step = Math.sign(missing);
    const chosen = farthestBelow(share, quota, step, step > 0 ? max : min);
    quota[chosen] = (quota[chosen] ?? 0) + step;
    missing -= step;
  }
  quota.forEach((owned, i) => {
    if (owned === 0) max[i] = 0;
    else min[i] = Math.max(1, min[i] ?? 0);
  });
  return { quota, min, max };
}

/** Returns the server whose quota should be raised (or lowered) next. A server that would own no partition has priority. */
function farthestBelow(share: Float64Array, quota: Int32Array, step: number, limit: Int32Array): number {
  let chosen = -1;
  let greatest = -Infinity;
  share.forEach((exact, i) => {
    const owned = quota[i] ?? 0;
    if (owned === limit[i]) return;
    const presence = step > 0 ? (owned === 0 ? 2 : 0) : owned === 1 ? -2 : 0;
    const merit = (exact - owned) * step + presence;
    if (merit > greatest) {
      greatest = merit;
      chosen = i;
    }
  });
  return chosen;
}
