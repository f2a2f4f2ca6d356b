/**
 * A request that was planned before a handover may reach the giver after it. Chance rarely delays a frame by just so much, so each
 * handover is followed by such a read of a key in the range. The giver must refuse it (`given-up`).
 */
import { encodeFrame, type Frame, highestOperationId } from '@kv/wire';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { keysOf, type KeyspaceOptions } from '../options/keyspace-options.ts';
import type { World } from '../world/world.ts';

export interface LateRequestsDependencies {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly keyspaces: readonly KeyspaceOptions[];
}

/** To be called with each frame that a node sends to another one. */
export function sendLateRequest(
  { world, cluster, keyspaces }: LateRequestsDependencies,
  from: string,
  to: string,
  { header, message }: Frame,
): void {
  if (message.type !== 'hand-over') return;
  const keyspace = keyspaces.find(({ id, name }) => id === header.keyspaceId && name === 'eventual');
  const taker = [...cluster.nodes.values()].find(({ config }) => config.address === from);
  const { partition, since } = message;
  const keys = keyspace === undefined ? [] : keysOf(keyspace).map((key) => new TextEncoder().encode(key));
  const key = keys.find((each) => taker?.node?.topology.partitionOf(each) === partition);
  if (key === undefined) return;
  // The taker counts its own requests up from one number, so it waits for no answer to one that is so far from it.
  const operationId = 1 + ((header.operationId + 2 ** 20) % highestOperationId);
  const read = { type: 'replica-read', partition, key, want: 'version' } as const;
  const frame = encodeFrame({ ...header, operationId, epoch: since }, read);
  world.scheduler.after(0, () => taker?.send(to, frame));
}
