/** What the clients and the checks of a run with outages of sites share. */
import type { NodeStatus } from '@kv/cluster-node';
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import type { Violation } from '../history/history.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { World } from '../world/world.ts';
import type { OutageSetup } from './outage-draw.ts';
import type { SiteCluster } from './site-cluster.ts';
import type { WrittenKeys } from './written-keys.ts';

export interface OutageParts {
  readonly world: World;
  readonly random: SeededRandom;
  readonly setup: OutageSetup;
  readonly cluster: SiteCluster;
  readonly written: WrittenKeys;
  /** True if nothing has been wrong with the nodes of the site since this time. A cut does not count. */
  readonly isSoundSince: (site: string, time: number) => boolean;
  /** Only the first violation of each check is kept. */
  readonly violated: (violation: Pick<Violation, 'check' | 'message'>) => void;
}

/** What the nodes that serve say at one moment. */
export type Statuses = ReadonlyMap<SimulatedNode, NodeStatus>;
