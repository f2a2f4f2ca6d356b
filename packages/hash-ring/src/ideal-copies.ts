/**
 * How many copies each server should hold: its share of all copies by weight, as far as the rules allow. A server holds
 * at most one copy of a partition, and a rack as many as the spread rule says (at most one if there are as many racks
 * as copies). If these bounds give a server or rack more or less than its share, the others divide the difference by
 * weight.
 */
import { checkedNumber } from './ring/arguments.ts';
import type { Copies } from './ring/copies.ts';
import { orderedServers, type Server } from './ring/server.ts';
import { type SpreadRule, spreadRule } from './ring/spread-rule.ts';

/**
 * Returns the ideal number of copies by server id, with 0 for a server that cannot hold copies. If there are enough servers,
 * the sum is copies × partitions.
 */
export function idealCopies(
  servers: readonly Server[],
  partitions: number,
  copies: Copies,
): ReadonlyMap<string, number> {
  const ordered = orderedServers(servers);
  const ideals = idealsOf(ordered, checkedNumber('partitions', partitions), copies);
  return new Map(ordered.map((server, index) => [server.id, ideals[index] ?? 0]));
}

/** Like {@link idealCopies}, but returns an array with the same indices as `servers`. */
export function idealsOf(servers: readonly Server[], partitions: number, copies: Copies): Float64Array {
  const rule = spreadRule(servers, copies, () => true);
  const ideals = new Float64Array(servers.length);
  for (let zone = 0; zone < rule.extra.length; zone++) fillZone(servers, partitions, rule, zone, ideals);
  return ideals;
}

/** Ideals are rounded to a millionth of a copy, so that floating-point error does not turn an integer into a fraction. */
const precision = 1e6;

function fillZone(
  servers: readonly Server[],
  partitions: number,
  rule: SpreadRule,
  zone: number,
  ideals: Float64Array,
): void {
  const racks: { readonly weights: number[]; readonly members: number[]; low: number; high: number }[] = [];
  let goal = (rule.extra[zone] ?? 0) * partitions;
  rule.least.forEach((least, rack) => {
    if (rule.rackZone[rack] !== zone) return;
    const members = [...servers.keys()].filter((index) => rule.rackOf[index] === rack);
    const max = rule.extra[zone] === 0 ? least : Math.min(members.length, least + 1);
    const weights = members.map((index) => servers[index]?.weight ?? 0);
    racks.push({ weights, members, low: least * partitions, high: max * partitions });
    goal += least * partitions;
  });
  const held = (weights: readonly number[], level: number): number =>
    weights.reduce((total, weight) => total + Math.min(partitions, weight * level), 0);
  const inRack = (rack: (typeof racks)[number], level: number): number =>
    Math.min(rack.high, Math.max(rack.low, held(rack.weights, level)));
  const level = waterLevel((at) => racks.reduce((total, rack) => total + inRack(rack, at), 0), goal);
  for (const rack of racks) {
    const own = waterLevel((at) => held(rack.weights, at), inRack(rack, level));
    rack.members.forEach((index, i) => {
      ideals[index] = Math.round(Math.min(partitions, (rack.weights[i] ?? 0) * own) * precision) / precision;
    });
  }
}

/** Allows for floating-point error in sums, so that a goal equal to the full capacity counts as reached. */
const nearly = 1 - 1e-12;

/** Returns the lowest level at which the non-decreasing `amount` reaches the goal, by bisection to the last bit. */
function waterLevel(amount: (level: number) => number, goal: number): number {
  let low = 0;
  let high = 1;
  while (amount(high) < goal * nearly && high < 1e300) high *= 2;
  for (;;) {
    const middle = (low + high) / 2;
    if (middle <= low || middle >= high) return high;
    if (amount(middle) < goal * nearly) low = middle;
    else high = middle;
  }
}
