/** The topology as clients get it, in the layout that all of them can read; and what their requests mean if they have an older one. */
import { type ConsistencyLevel, majority } from '@kv/quorum';
import type { TopologyKeyspace, TopologyState } from '@kv/wire';
import { emptyElastic } from './next-ring.ts';

/**
 * Leaves out the parts that older clients cannot read. While copies of a partition move, its owner is the one before the move: clients send
 * their requests there, and every member can coordinate them.
 */
export function clientView({ elastic, access: _, ...state }: TopologyState): TopologyState {
  if (elastic === undefined || elastic.ringBefore.length === 0) return state;
  const moving = new Set(elastic.moving.map(({ partition }) => partition));
  const ownerOf = (owner: number, partition: number): number =>
    moving.has(partition) ? (elastic.ringBefore[partition] ?? owner) : owner;
  return { ...state, owners: state.owners.map(ownerOf) };
}

/** The {@link clientView} with the copies by data centre, for a client that has asked for them. */
export function clientViewWithSpread(state: TopologyState): TopologyState {
  const spread = state.elastic?.spread ?? [];
  if (spread.length === 0) return clientView(state);
  return { ...clientView(state), elastic: { ...emptyElastic, spread } };
}

/**
 * Clients say how many replicas are to answer as a number, which they made of a level and the number of replicas that they know. As a level it
 * keeps its meaning where the keyspace has another number since, or gets one before the request is over. If the client knows an older
 * number, at least a majority answers. The client hears of the change with the answer.
 * @param epoch that the client goes by
 * @returns `undefined`: it can only be meant as a number
 */
export function levelOf(
  requested: number,
  epoch: number,
  { replicas, since }: TopologyKeyspace,
  topology: TopologyState,
): ConsistencyLevel | undefined {
  if (epoch > topology.epoch) return undefined;
  const isOld = topology.elastic !== undefined && epoch < since;
  if (requested === majority(replicas) || (isOld && requested < majority(replicas))) return 'quorum';
  return requested === replicas || (isOld && requested > replicas) ? 'all' : undefined;
}
