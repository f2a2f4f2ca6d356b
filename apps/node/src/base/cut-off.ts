import type { NodeStatus } from '@kv/cluster-node';

/**
 * True if the node hears neither most voters nor most members. A large cluster that has lost only its voters still serves most keys, so
 * its nodes must not all leave their load balancer.
 */
export function isCutOff({ health, members }: Pick<NodeStatus, 'health' | 'members'>): boolean {
  const alive = members.filter(({ state }) => state === 'alive');
  return health?.problems.includes('no-majority') === true && 2 * alive.length <= members.length;
}
