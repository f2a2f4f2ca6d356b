/**
 * Plans the copies that must be made to turn one ring into another, so that the plan can be reviewed before anything
 * moves.
 */
import type { Copies } from './ring/copies.ts';
import { RingError } from './ring/errors.ts';
import { checkRing, type Ring } from './ring/ring.ts';
import type { Server } from './ring/server.ts';
import { rangeWidth, tokenCount, type TokenRange } from './ring/token.ts';

export interface CopyMove {
  readonly range: TokenRange;
  /** The partition of the new ring in which the range lies. */
  readonly partition: number;
  /** The server that receives the copy. */
  readonly target: Server;
  /** All servers that hold a copy now, best first. */
  readonly sources: readonly Server[];
  /** The source that may drop its copy after this move, preferably in the target's rack or data centre. Undefined for an added copy. */
  readonly relieved: Server | undefined;
}

export interface MovementPlan {
  readonly moves: readonly CopyMove[];
  /** The amount of moved data, where 1 is one full copy of all data. */
  readonly share: number;
  /** The copies that each server of either ring receives and may drop, by server id. */
  readonly perServer: ReadonlyMap<string, { readonly incoming: number; readonly outgoing: number }>;
}

/**
 * Plans the moves from one ring to another. Two rings of equal partitions must have the same partition count. Hashed rings are
 * compared range by range, split at the tokens of both rings.
 */
export function planMovement(from: Ring, to: Ring, copies: Copies): MovementPlan {
  checkRing('from', from);
  checkRing('to', to);
  if (from.equal !== to.equal || (from.equal && from.partitions !== to.partitions)) {
    const kind = (ring: Ring): string => `${ring.partitions} ${ring.equal ? 'equal' : 'hashed'} partitions`;
    throw new RingError(
      'RINGS_DIFFER',
      `both rings must be hashed, or have the same number of equal partitions, got ${kind(from)} and ${kind(to)}`,
    );
  }
  const moves: CopyMove[] = [];
  const perServer = new Map<string, { incoming: number; outgoing: number }>();
  const tally = (server: Server): { incoming: number; outgoing: number } => {
    const known = perServer.get(server.id) ?? { incoming: 0, outgoing: 0 };
    perServer.set(server.id, known);
    return known;
  };
  for (const server of [...from.servers, ...to.servers]) tally(server);
  let share = 0;
  for (const range of commonRanges(from, to)) {
    const sources = from.preferenceList(range.first, copies);
    const wanted = to.preferenceList(range.first, copies);
    const leaving = without(sources, wanted);
    const targets = without(wanted, sources);
    const relieved = relievedBy(targets, leaving);
    for (const server of leaving) tally(server).outgoing++;
    for (const target of targets) {
      moves.push({ range, partition: to.partitionOf(range.first), target, sources, relieved: relieved.get(target) });
      tally(target).incoming++;
      share += rangeWidth(range) / tokenCount;
    }
  }
  return { moves, share, perServer };
}

function without(servers: readonly Server[], others: readonly Server[]): Server[] {
  return servers.filter(({ id }) => !others.some((each) => each.id === id));
}

/**
 * Pairs each target with the server whose copy it replaces. Servers in the same rack or data centre are paired first, so that
 * copies stay spread while only some moves are done.
 */
function relievedBy(targets: readonly Server[], leaving: readonly Server[]): ReadonlyMap<Server, Server> {
  const relieved = new Map<Server, Server>();
  const left = new Set(leaving);
  const inCentre = (a: Server, b: Server): boolean => a.dataCentre === b.dataCentre;
  const inRack = (a: Server, b: Server): boolean => a.rack === b.rack && inCentre(a, b);
  for (const isNear of [inRack, inCentre, () => true]) {
    for (const target of targets) {
      const server = relieved.has(target) ? undefined : [...left].find((each) => isNear(each, target));
      if (server !== undefined && left.delete(server)) relieved.set(target, server);
    }
  }
  return relieved;
}

/**
 * The ranges in which neither ring changes its owner. If both rings have the same partitions, these are the partitions.
 */
function commonRanges(from: Ring, to: Ring): TokenRange[] {
  const lasts = new Set<number>();
  for (const ring of [from, to]) {
    for (let partition = 0; partition < ring.partitions; partition++) lasts.add(ring.rangeOf(partition).last);
  }
  const ordered = [...lasts].sort((a, b) => a - b);
  return ordered.map((last, i) => ({ first: ((ordered.at(i - 1) ?? last) + 1) >>> 0, last }));
}
