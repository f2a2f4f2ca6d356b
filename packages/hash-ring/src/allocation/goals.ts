/** The goals of the search, as costs that add up. The weights come from measurements; only their order matters. */
import type { PrimaryQuotas } from './primary-quotas.ts';

export interface Goals {
  readonly quotas: PrimaryQuotas;
  /** The copies that each server should hold, and the deviation that is tolerated. */
  readonly ideals: Float64Array;
  readonly tolerances: Float64Array;
  /** The previous ring, if there is one. */
  readonly before: Before | undefined;
  /** The cost of each partition by which a quota is missed. It rises during the search. */
  quotaWeight: number;
  /** The weight of the movement cost, initially 1. It is lowered if the copies cannot be balanced, because balance matters more. */
  movementWeight: number;
}

export interface Before {
  /** The previous owner of each partition; -1 if that server has left. */
  readonly owners: Int32Array;
  /** Entry `partition * servers + server`: 1 if the server held a copy. */
  readonly held: Uint8Array;
  /** The number of copies that must move in any case, because their servers have left. */
  readonly forced: number;
  /** For each server: 1 if copies may move to it freely, because it joined or its weight rose. */
  readonly gains: Uint8Array;
  /** The number of copies that may move at little cost, in addition to the required moves. */
  readonly budget: number;
}

/** A server's copies should be within 5 % of the ideal, or within 2 copies where that is more. */
export function tolerance(ideal: number): number {
  return Math.max(0.05 * ideal, 2);
}

/**
 * The fraction of a server's virtual nodes that should be slack. A virtual node is slack if its server also holds the
 * next partition, so it can be given away without moving a copy. Joins and leaves use up this slack.
 */
export const wantedSlack = 0.4;
const slackWeight = 0.4;

/** Returns the cost of a deviation from the ideal. It grows quadratically, and steeply beyond three quarters of the tolerance. */
function deviationCost(copies: number, ideal: number, within: number): number {
  const deviation = Math.abs(copies - ideal) / within;
  const beyond = deviation > 0.75 ? deviation - 0.75 : 0;
  return 0.5 * deviation * deviation + 40 * beyond * beyond + (deviation > 1 ? 5 : 0);
}

/** The cost of one server with this many copies, owned partitions and slack virtual nodes. */
export function serverCost(goals: Goals, server: number, copies: number, owned: number, slack: number): number {
  const missingSlack = Math.max(0, wantedSlack * owned - slack);
  return (
    deviationCost(copies, goals.ideals[server] ?? 0, goals.tolerances[server] ?? 1) +
    goals.quotaWeight * quotaExcess(goals.quotas, server, owned) +
    slackWeight * missingSlack
  );
}

/** The cost of the copies that move beyond the required ones. */
export function movementCost(goals: Goals, extra: number): number {
  const budget = goals.before?.budget ?? 0;
  if (extra <= 0) return 0;
  return goals.movementWeight * (0.7 * Math.min(extra, budget) + 4 * Math.max(0, extra - budget));
}

/** Returns the number of partitions by which the server misses its quota. */
export function quotaExcess(quotas: PrimaryQuotas, server: number, owned: number): number {
  const max = quotas.max[server] ?? 0;
  const min = quotas.min[server] ?? 0;
  return owned > max ? owned - max : owned < min ? min - owned : 0;
}
