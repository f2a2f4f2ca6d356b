/**
 * By which nodes' clocks somebody may have gone lately. Who has a wrong one goes by the others' as soon as it has heard a majority of
 * right ones, and by its own until then: so a wrong clock counts only while its node may not know better.
 */
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { WallClock } from '../world/kernel/wall-clock.ts';
import type { World } from '../world/world.ts';

const lookEveryMs = 200;
/** Of what a node knows of another's clock, at the most: else it does not count as knowing it. */
export const clockErrorMs = 200;

export class BelievedClocks {
  readonly #world: World;
  readonly #cluster: Pick<SimulatedCluster, 'nodes' | 'everybody'>;
  readonly #wrong: ReadonlySet<string>;
  /** When a node with a wrong clock last may not have known better, in virtual time. */
  readonly #doubtfulAt = new Map<string, number>();

  constructor(world: World, cluster: Pick<SimulatedCluster, 'nodes' | 'everybody'>, wrong: ReadonlySet<string>) {
    this.#world = world;
    this.#cluster = cluster;
    this.#wrong = wrong;
  }

  begin(): void {
    if (this.#wrong.size === 0) return;
    this.#look();
    this.#world.scheduler.after(lookEveryMs, () => this.begin());
  }

  /** Since a moment of virtual time. */
  since(moment: number): WallClock[] {
    this.#look();
    return [...this.#cluster.everybody].flatMap(([name, { machine }]) => {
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
