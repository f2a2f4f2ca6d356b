/**
 * Tracks which wall clocks a node may have used recently. A node with a wrong clock uses it only until it has heard a
 * majority of right ones. So a wrong clock counts only while its node may be unable to correct it.
 *
 * A read of siblings uses no later time than the latest clock that its node has heard. So with siblings, a wrong clock
 * also counts while some node has heard it and no right one.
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
  readonly #hasSiblings: boolean;
  /** The last virtual time at which a node may have used each wrong clock. */
  readonly #doubtfulAt = new Map<string, number>();

  constructor(
    world: World,
    cluster: Pick<SimulatedCluster, 'nodes' | 'allNodes'>,
    wrong: ReadonlySet<string>,
    hasSiblings: boolean,
  ) {
    this.#hasSiblings = hasSiblings;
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
    const heardAlone = [...(this.#hasSiblings && this.#wrong.size > 0 ? nodes.values() : [])]
      .map(({ node }) => node?.clockOffsets.map(({ member }) => member) ?? [])
      .filter((heard) => !heard.some((member) => right.includes(member)))
      .flat();
    for (const name of this.#wrong) {
      const wrong = nodes.get(name);
      if (wrong === undefined) continue;
      const members = wrong.node?.topology.state.members.length ?? nodes.size;
      const offsets = wrong.node?.clockOffsets ?? [];
      const known = offsets.filter(({ member, errorMs }) => right.includes(member) && errorMs <= clockErrorMs).length;
      if (known <= members / 2 || heardAlone.includes(wrong.config.nodeId)) this.#doubtfulAt.set(name, this.#world.now);
    }
  }
}
