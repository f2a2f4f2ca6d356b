/** Checks the moment up to which the nodes say that a site is complete, against the storage of that site's nodes. */
import type { ClusterNode } from '@kv/cluster-node';
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import { startOfTimeMs } from '../world/kernel/wall-clock.ts';
import type { OutageParts, Statuses } from './outage-parts.ts';
import { describeWrites } from './written-keys.ts';

/** The moment may be this many intervals of repair old, and some reports more. */
const maxAge = { intervals: 3, moreMs: 30_000 };

/** Returns the virtual time that has surely been reached at a moment that a node states. */
export function virtualTimeOf(moment: number, { setup }: Pick<OutageParts, 'setup'>): number {
  return moment - startOfTimeMs - setup.clockSpreadMs;
}

export class Completeness {
  readonly #parts: OutageParts;
  /** The time up to which each node was found complete. A node that has restarted is checked anew. */
  readonly #checkedUntil = new Map<ClusterNode | SimulatedNode, number>();

  constructor(parts: OutageParts) {
    this.#parts = parts;
  }

  check(statuses: Statuses): void {
    const { cluster } = this.#parts;
    for (const [observer, { dataCentres = [] }] of statuses) {
      for (const { name, completeUntil } of dataCentres) {
        if (completeUntil === undefined) continue;
        for (const node of cluster.nodesIn(name))
          this.#checkNode(node, virtualTimeOf(completeUntil, this.#parts), observer);
      }
    }
  }

  /** Waits under the steady writes until every node says of every site that it is complete up to this time. */
  async awaitAdvance(since: number): Promise<void> {
    const { cluster, setup, violated, world } = this.#parts;
    const limitMs = maxAge.intervals * setup.repairIntervalMs + maxAge.moreMs;
    const knows = ({ node }: SimulatedNode): boolean =>
      node
        ?.status()
        .dataCentres?.every(({ completeUntil = 0 }) => virtualTimeOf(completeUntil, this.#parts) >= since) === true;
    while (world.now < since + limitMs && !cluster.nodesIn().every(knows)) await world.run(2000);
    const late = cluster.nodesIn().find((node) => !knows(node))?.machine.name;
    if (late === undefined) return;
    violated({ check: 'moment-advances', message: `the moment of ${late} is more than ${limitMs / 1000} s old` });
  }

  #checkNode(node: SimulatedNode, until: number, observer: SimulatedNode): void {
    const { cluster, written, violated } = this.#parts;
    const life = node.node ?? node;
    const from = this.#checkedUntil.get(life) ?? 0;
    const topology = observer.node?.topology;
    if (until <= from || topology === undefined) return;
    // A node that replaces another owns more and more, so it is checked from the beginning until the moves have ended.
    if ((topology.state.elastic?.moving.length ?? 0) === 0 && topology.member(node.config.nodeId)) {
      this.#checkedUntil.set(life, until);
    }
    const missed = written.missedBy(node, topology, written.between(from, until));
    if (missed.length === 0) return;
    const claim = `${observer.machine.name} says that ${cluster.siteOf(node)} is complete up to ${until.toFixed(0)} ms`;
    violated({ check: 'moment-holds', message: `${claim}, but ${node.machine.name} lacks ${describeWrites(missed)}` });
  }
}
