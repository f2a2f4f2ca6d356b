/**
 * Makes servers join during the workload and the faults. Each server asks random serving nodes until it is accepted, and then starts.
 * Sometimes it crashes soon afterwards. If no partition is left for a new server, the partitions split.
 */
import { hostOf, nameOf, type SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import { processCrash } from '../world/disk/crash.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { World } from '../world/world.ts';
import { askUntilSettled } from './member-requests.ts';

export interface RecruiterDependencies {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly random: SeededRandom;
  /** True if ambushes are the only faults. They need a rebalance, so at least one server joins. */
  readonly onlyAmbushes: boolean;
  /** True if most new nodes join on the host of an initial node. */
  readonly sharesHosts: boolean;
}

const maxRecruits = 2;
const maxNeighbours = 3;

export class Recruiter {
  /** The names of the servers that will join. */
  readonly names: readonly string[];
  readonly #dependencies: RecruiterDependencies;
  #waiting: number;

  constructor(dependencies: RecruiterDependencies) {
    const { cluster, random, onlyAmbushes, sharesHosts } = dependencies;
    this.#dependencies = dependencies;
    this.#waiting = sharesHosts
      ? random.integer(1, maxNeighbours)
      : random.pick([onlyAmbushes ? maxRecruits : 0, 1, 1, maxRecruits]);
    this.names = Array.from({ length: this.#waiting }, (_, index) => nameOf(cluster.nodes.size + index + 1));
    const hosts = cluster.addresses.slice(0, 2).map(hostOf);
    for (const [index, name] of (sharesHosts ? this.names : []).entries()) {
      if (index === 0 || random.chance(0.7)) cluster.planHost(name, random.pick(hosts));
    }
  }

  begin(durationMs: number): void {
    const { world, random } = this.#dependencies;
    for (let number = 0; number < this.names.length; number += 1) {
      world.scheduler.after(random.between(0, durationMs), () => this.#ask());
    }
  }

  /** True once all planned servers have joined. */
  get ended(): boolean {
    return this.#waiting === 0;
  }

  #ask(): void {
    const { world, cluster, random, onlyAmbushes } = this.#dependencies;
    const member = cluster.drawMember();
    askUntilSettled(this.#dependencies, { kind: 'join', member }, (result) => {
      // The join is refused if a keyspace would have more replicas than there are servers. Then other nodes try, until
      // one has a server of its own.
      const needsOwnServer = result.outcome === 'refused' && result.error.code === 'TOO_FEW_MEMBERS';
      if (needsOwnServer) this.#ask();
      if (result.outcome !== 'changed') return needsOwnServer;
      this.#waiting -= 1;
      const node = cluster.recruit(member);
      node.join(result.topology);
      if (!onlyAmbushes && random.chance(0.5))
        world.scheduler.after(random.logBetween(1, 10_000), () => this.#restart(node));
      return true;
    });
  }

  #restart(node: SimulatedNode): void {
    if (!node.machine.running) return;
    node.crash(processCrash);
    this.#dependencies.world.scheduler.after(this.#dependencies.random.logBetween(10, 3000), () => {
      if (!node.machine.running && !node.isOut) node.start();
    });
  }
}
