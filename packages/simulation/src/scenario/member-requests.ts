/** Asks random nodes for a change of the members, as a joining server or an operator does. */
import type { ClusterNode, TopologyChangeResult } from '@kv/cluster-node';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { World } from '../world/world.ts';

export type MemberChange = Parameters<ClusterNode['changeMembers']>[0];

interface MemberRequestsDependencies {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly random: SeededRandom;
}

const askEveryMs = 3000;
const timeoutMs = 2500;

/**
 * Repeats the request until `settle` returns true.
 * @param settle gets each answer that comes before the next request
 */
export function askUntilSettled(
  dependencies: MemberRequestsDependencies,
  change: MemberChange,
  settle: (result: TopologyChangeResult) => boolean,
): void {
  const { world, cluster, random } = dependencies;
  const asked = random.pick([...cluster.nodes.values()]).node;
  let isOver = false;
  world.scheduler.after(askEveryMs, () => {
    if (!isOver) askUntilSettled(dependencies, change, settle);
    isOver = true;
  });
  if (asked?.ready === true) asked.changeMembers(change, timeoutMs, (result) => (isOver ||= settle(result)));
}
