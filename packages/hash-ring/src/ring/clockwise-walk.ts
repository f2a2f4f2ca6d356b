/** Walks the ring clockwise from a partition, and visits the owner of each partition. */
import type { SpreadRule } from './spread-rule.ts';

/** Server indices by partition, or anything else indexed by partition. */
export type Owners = ArrayLike<number>;

/** Yields each server once, in the order in which the walk first meets it. It ends after `most` servers. */
export function* distinctClockwise(
  owners: Owners,
  start: number,
  most: number = Infinity,
): Generator<number, void, undefined> {
  const met = new Set<number>();
  for (let step = 0; step < owners.length && met.size < most; step++) {
    const server = owners[(start + step) % owners.length];
    if (server === undefined || met.has(server)) continue;
    met.add(server);
    yield server;
  }
}

/**
 * The servers that hold the partition, the owner first. Racks contribute in rounds; within a round, servers are in walk
 * order.
 */
export function holdersOf(owners: Owners, start: number, rule: SpreadRule): number[] {
  const rounds: number[][] = [];
  for (const { server, round } of holdersAsMet(owners, start, rule)) (rounds[round] ??= []).push(server);
  return rounds.flat();
}

/** Yields the servers of `holdersOf` in walk order, each with the round in which its rack contributes it. */
export function* holdersAsMet(
  owners: Owners,
  start: number,
  rule: SpreadRule,
): Generator<{ readonly server: number; readonly round: number }, void, undefined> {
  const taken = new Int32Array(rule.least.length);
  const extra = Int32Array.from(rule.extra);
  let missing = rule.length;
  if (missing === 0) return;
  for (const server of distinctClockwise(owners, start)) {
    const rack = rule.rackOf[server] ?? -1;
    if (rack < 0) continue;
    const round = taken[rack] ?? 0;
    const least = rule.least[rack] ?? 0;
    const zone = rule.rackZone[rack] ?? 0;
    taken[rack] = round + 1;
    if (round > least || (round === least && (extra[zone] ?? 0) === 0)) continue;
    if (round === least) extra[zone] = (extra[zone] ?? 0) - 1;
    yield { server, round };
    // Stop as soon as all holders are found. Looking for one more server could otherwise scan the whole ring.
    if (--missing === 0) return;
  }
}
