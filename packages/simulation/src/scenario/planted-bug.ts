/** A bug that is injected into every node or client, to prove that the checkers would find it. */
import { type connectWith, createClientWith } from '@kv/client-sdk/core';
import type { Replacements } from '../cluster/simulated-node.ts';
import { type KeyspaceKindName, type ScenarioName, scenarios } from './scenarios.ts';

export interface PlantedBug extends Replacements {
  /** The name in kebab case, for the command line. */
  readonly name: string;
  /** Describes what the node does wrong. */
  readonly wrong: string;
  /**
   * The kind of keyspace in which the bug shows, at least in the seeds that `promising-seeds.ts` selects. Absent: any
   * kind. Scenarios with that kind search for it. The `membership` scenario searches for the rebalance bugs and no
   * others, `atomic` for those of atomic changes, and `unattended` for those of healing. `mixed` also searches for the bugs
   * that need its rare uses.
   */
  readonly within?:
    | KeyspaceKindName
    | 'mixed'
    | 'watch'
    | 'strong-watch'
    | 'membership'
    | 'atomic'
    | 'unattended'
    | 'replacement'
    | 'collections'
    | 'overload'
    | 'recovery'
    | 'maintenance'
    | 'restore'
    | 'latency'
    | 'timestamps'
    | 'links'
    | 'years'
    | 'erasure';
  /** Makes the SDK clients of `overload` and `latency`. */
  readonly connect?: typeof connectWith;
  /** Makes the SDK clients of `timestamps`, and of the scenarios with `hasSdk`. */
  readonly createClient?: typeof createClientWith;
  /** True if the bug shows only where partitions split. */
  readonly needsSplits?: boolean;
  /** True if the bug shows only where nodes join on the host of another node. */
  readonly needsNeighbours?: boolean;
  /** True if the bug shows only where keys have one copy. */
  readonly needsOneCopy?: boolean;
  /** True if the bug shows only where sibling contexts are trimmed. */
  readonly needsShortContexts?: boolean;
  /** True if the bug shows only where nodes are lost while a watcher is away. */
  readonly needsLostNodes?: boolean;
  /** True if the bug shows only to a feed that skips the listing. */
  readonly needsFeedFromNow?: boolean;
}

/** The scenario in which the tests search for a bug. */
export function scenarioOf(bug: PlantedBug): ScenarioName {
  return bug.within ?? 'eventual';
}

/** Returns a bug that changes no code, but gives a run the same settings as the given bug. */
export function harmless({
  within,
  createClient,
  needsSplits = false,
  needsOneCopy = false,
  needsNeighbours = false,
  needsShortContexts = false,
  needsLostNodes = false,
  needsFeedFromNow = false,
}: PlantedBug): PlantedBug {
  const settings = { ...(within && { within }), ...(createClient && { createClient: createClientWith }) };
  const needs = { needsSplits, needsOneCopy, needsNeighbours, needsShortContexts, needsLostNodes, needsFeedFromNow };
  return { name: 'none', wrong: 'does nothing wrong', ...settings, ...needs };
}

/**
 * Returns the function that makes the SDK clients of a run, if the run has any. A run with a bug in the nodes has none,
 * so that the bug's known seed stays valid when the SDK changes.
 */
export function sdkOf(scenario: ScenarioName, bug: PlantedBug | undefined): typeof createClientWith | undefined {
  if (scenarios[scenario].hasSdk !== true) return undefined;
  return bug === undefined ? createClientWith : bug.createClient;
}

/** A run with a bug outside atomic changes has no bank, because the bank would only slow down the search for that bug. */
export function bankShareOf(scenario: ScenarioName, bug: PlantedBug | undefined): number {
  return bug === undefined || bug.within === 'atomic' ? (scenarios[scenario].bank ?? 0) : 0;
}

/** In a run with a planted bug, the partitions split only if the bug needs that. */
export function splitShareOf(scenario: ScenarioName, bug: PlantedBug | undefined): number {
  return bug === undefined || bug.needsSplits === true ? (scenarios[scenario].splitting ?? 0) : 0;
}

/** A run with a planted bug has nodes that join on a shared host if, and only if, the bug needs that. */
export function sharingShareOf(scenario: ScenarioName, bug: PlantedBug | undefined): number {
  return bug === undefined ? (scenarios[scenario].sharing ?? 0) : Number(bug.needsNeighbours === true);
}

export function hasShortContexts(scenario: ScenarioName, bug: PlantedBug | undefined): boolean {
  return scenarios[scenario].hasShortContexts === true && (bug === undefined || bug.needsShortContexts === true);
}

/** A run with a planted bug begins with one replica if, and only if, the bug needs that. */
export function oneCopyShareOf(scenario: ScenarioName, bug: PlantedBug | undefined): number {
  return bug === undefined ? (scenarios[scenario].oneCopy ?? 0) : Number(bug.needsOneCopy === true);
}

/** A run with a planted bug loses nodes at its end if, and only if, the bug needs that. */
export function lostNodesShareOf(scenario: ScenarioName, bug: PlantedBug | undefined): number {
  return bug === undefined ? (scenarios[scenario].losesNodes ?? 0) : Number(bug.needsLostNodes === true);
}
