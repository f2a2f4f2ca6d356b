/**
 * Who owns what: the members of the cluster, its keyspaces, and which servers hold a key. Gossip says who is up; this
 * says who is responsible. Every request is planned from one topology and carries its epoch.
 */
import type { PlacedTopology } from './places.ts';

/** The part of the topology that does not deal with moving copies. */
export type Topology = Omit<PlacedTopology, 'goal' | 'holds' | 'moveOf'>;

/** Where a member gets its topology from. */
export interface TopologySource {
  readonly current: Topology;
}
