/**
 * Names and renames racks while nodes join, leave and fail. Some requests would move replicas, and must be refused.
 *
 * The check: the epoch that names a rack gives no partition other owners, and changes no weight.
 */
import type { TopologyState } from '@kv/wire';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { Violation } from '../history/history.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { World } from '../world/world.ts';

export interface RackNamingsDependencies {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly random: SeededRandom;
  /** False if nodes join on the host of another node, which needs three racks. */
  readonly mayMerge: boolean;
}

const requests = 12;
const timeoutMs = 2500;

export class RackNamings {
  readonly violations: Violation[] = [];
  /** How often a rack that had a name has got another one. */
  renamed = 0;
  readonly #dependencies: RackNamingsDependencies;

  constructor(dependencies: RackNamingsDependencies) {
    this.#dependencies = dependencies;
  }

  begin(durationMs: number): void {
    const { world, random } = this.#dependencies;
    for (let number = 1; number <= requests; number += 1)
      world.scheduler.after(random.between(0, durationMs), () => this.#ask(`zone-${number}`));
  }

  #ask(rack: string): void {
    const { cluster, random, mayMerge } = this.#dependencies;
    const node = random.shuffled([...cluster.nodes.values()]).find(({ ready }) => ready)?.node;
    if (node === undefined) return;
    const before = node.topology.state;
    const member = random.pick(before.members);
    const mates = before.members.filter(
      (each) => each === member || (each.rack !== undefined && each.rack === member.rack),
    );
    const chosen = mayMerge && random.chance(0.25) ? [member, random.pick(before.members)] : mates;
    const change = { kind: 'name-rack', rack, members: chosen.map(({ name }) => name) } as const;
    node.changeMembers(change, timeoutMs, (result) => {
      if (result.outcome !== 'changed' || result.topology.epoch !== before.epoch + 1) return;
      if (member.rack !== undefined) this.renamed += 1;
      if (layoutOf(result.topology) === layoutOf(before)) return;
      const message = `the epoch that puts ${change.members.join(', ')} into ${rack} moves replicas, or changes a weight`;
      this.violations.push({ check: 'racks-move-nothing', operations: [], message });
    });
  }
}

function layoutOf({ members, owners, elastic }: TopologyState): string {
  return JSON.stringify([members.map(({ weight }) => weight), owners, elastic?.moving.length ?? 0]);
}
