/**
 * Loses nodes while the watcher of a prefix is away. Moves write no journal entries, so afterwards the journals that are left may lack a
 * write that the replicas still have. A keyspace with one replica first grows to three, and loses one node. Any other loses two in turn.
 */
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { KeyspaceOptions } from '../options/keyspace-options.ts';
import { growLater } from './one-copy.ts';
import type { ScenarioOptions } from './options.ts';
import { PermanentFailures } from './permanent-failures.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { World } from '../world/world.ts';

export interface LostNodesDependencies {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly random: SeededRandom;
  /** Resolves when `hasEnded` is true, and no replica moves. */
  readonly awaitMoves: (hasEnded: () => boolean) => Promise<void>;
}

const growWithinMs = 60_000;

/** Keeps the entries for the whole run, and lets the watcher stay away from the middle of the workload. */
export function withAbsentWatcher(options: ScenarioOptions): ScenarioOptions {
  const away = { changesKeptMs: 86_400_000, watcherLeavesMs: options.workload.durationMs / 2 };
  return { ...options, keyspaces: options.keyspaces.map((keyspace) => ({ ...keyspace, ...away })) };
}

/** Call it when all replicas agree, so that no write is lost with a node. */
export async function loseNodes(
  { awaitMoves, random, ...shared }: LostNodesDependencies,
  { name, replicas }: KeyspaceOptions,
): Promise<void> {
  if (replicas === 1) {
    if (shared.cluster.nodes.size < 3) return;
    growLater(shared, name, { growsAfterShare: 0 }, growWithinMs);
    await awaitMoves(() =>
      [...shared.cluster.nodes.values()].some(({ node }) => node?.topology.keyspace(name)?.replicas === 3),
    );
  }
  for (let death = replicas === 1 ? 1 : 2; death > 0; death -= 1) {
    const failure = new PermanentFailures({
      ...shared,
      random: random.fork(`${death}`),
      deathChance: 1,
      byOperator: true,
    });
    failure.begin(0);
    await awaitMoves(() => failure.ended);
  }
}
