/**
 * Tracks which wall clocks a node may have used recently. A node with a wrong clock uses it only until it has heard a
 * majority of right ones. So a wrong clock counts only while its node may be unable to correct it.
 */
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { WallClock } from '../world/kernel/wall-clock.ts';
import type { World } from '../world/world.ts';

const lookEveryMs = 200;
/** A node knows another's clock only if the error of its estimate is at most this. */
export const clockErrorMs = 200;

export class BelievedClocks {
  readonly #world: World;
  readonly #cluster: Pick<SimulatedCluster, 'nodes' | 'allNodes'>;
  readonly #wrong: ReadonlySet<string>;
  /** The last virtual time at which each node with a wrong clock may have been unable to correct it. */
  readonly #doubtfulAt = new Map<string, number>();

  constructor(world: World, cluster: Pick<SimulatedCluster, 'nodes' | 'allNodes'>, wrong: ReadonlySet<string>) {
    this.#world = world;
    this.#cluster = cluster;
    this.#wrong = wrong;
  }

  begin(): void {
    if (this.#wrong.size === 0) return;
    this.#look();
    this.#world.scheduler.after(lookEveryMs, () => this.begin());
  }

  /** Returns the clocks that may have been used since this virtual time. */
  since(moment: number): WallClock[] {
    this.#look();
    return [...this.#cluster.allNodes].flatMap(([name, { machine }]) => {
      const isRight = !this.#wrong.has(name);
      const wasBelieved = (this.#doubtfulAt.get(name) ?? Number.NEGATIVE_INFINITY) >= moment - lookEveryMs;
      return isRight || wasBelieved ? [machine.wallClock] : [];
    });
  }

  #look(): void {
    const { nodes } = this.#cluster;
    const right = [...nodes].filter(([name]) => !this.#wrong.has(name)).map(([, { config }]) => config.nodeId);
    for (const name of this.#wrong) {
      const wrong = nodes.get(name);
      if (wrong === undefined) continue;
      const members = wrong.node?.topology.state.members.length ?? nodes.size;
      const offsets = wrong.node?.clockOffsets ?? [];
      const known = offsets.filter(({ member, errorMs }) => right.includes(member) && errorMs <= clockErrorMs).length;
      if (known <= members / 2) this.#doubtfulAt.set(name, this.#world.now);
    }
  }
}
