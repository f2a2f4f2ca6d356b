/**
 * Simulates a member that never comes back: its process ends during the run, or it cannot start on its damaged disk.
 * The others are asked to remove it, or to replace it with a new server. They refuse until they consider it down.
 */
import type { Recruit, SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SimulatedNode } from '../cluster/simulated-node.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { World } from '../world/world.ts';
import { askUntilSettled, type MemberChange } from './member-requests.ts';

export interface PermanentFailuresDependencies {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly random: SeededRandom;
  /** The probability that a node dies. It must be 0 if a guarantee depends on one node alone. */
  readonly deathChance: number;
  /** True if an operator removes the node. Default: healing does. */
  readonly byOperator?: boolean;
}

const lookEveryMs = 3000;

export class PermanentFailures {
  readonly #dependencies: PermanentFailuresDependencies;
  #isOpen: boolean;
  #watchesDisks = false;

  constructor(dependencies: PermanentFailuresDependencies) {
    const { deathChance, random } = dependencies;
    this.#dependencies = dependencies;
    this.#isOpen = random.chance(deathChance);
  }

  /** @returns the milliseconds until a node dies, or `undefined` if none dies */
  begin(durationMs: number): number | undefined {
    const { world, random } = this.#dependencies;
    if (!this.#isOpen) return undefined;
    const deathAt = random.between(0, durationMs);
    world.scheduler.after(deathAt, () => this.#choose());
    return deathAt;
  }

  /**
   * Until {@link stop}, a node that stays stopped because of its disk counts as dead. Otherwise the moves that need it
   * would never end.
   */
  watchDisks(): void {
    this.#watchesDisks = true;
    this.#look();
  }

  stop(): void {
    this.#watchesDisks = false;
  }

  /** True if no dead member is still waiting to be removed or replaced. */
  get ended(): boolean {
    return !this.#isOpen && this.#leftOut === undefined;
  }

  get #leftOut(): SimulatedNode | undefined {
    return this.#watchesDisks ? [...this.#dependencies.cluster.nodes.values()].find(({ isOut }) => isOut) : undefined;
  }

  #look(): void {
    const dead = this.#leftOut;
    if (dead !== undefined) this.#retire(dead);
    else if (this.#watchesDisks) this.#dependencies.world.scheduler.after(lookEveryMs, () => this.#look());
  }

  #choose(): void {
    const { cluster, random } = this.#dependencies;
    const members = [...cluster.nodes.values()].filter(({ isToLeave }) => !isToLeave);
    if (members.length === 0) {
      this.#isOpen = false;
      return;
    }
    // A cluster of two has one voter. Its loss needs `kv recover`, which the scenario `recovery` covers.
    const picked = random.pick(members);
    const isOnlyVoter = picked.node !== undefined && picked.node.topology.state.voters.join() === picked.node.id;
    this.#retire((isOnlyVoter ? members.find((other) => other !== picked) : undefined) ?? picked);
  }

  #retire(dead: SimulatedNode): void {
    const { cluster, random } = this.#dependencies;
    this.#isOpen = true;
    dead.isToLeave = true;
    dead.leaveOut();
    this.#ask(dead, random.chance(0.5) ? cluster.drawMember() : undefined);
  }

  /** @param replacement the server that gets the dead member's ranges. Absent: the other members share them. */
  #ask(dead: SimulatedNode, replacement: Recruit | undefined): void {
    const { cluster, byOperator = false } = this.#dependencies;
    const { name } = dead.machine;
    // Remove the node as healing does, because a second node may be stopped permanently. Healing continues in that
    // case, but unlike an operator it never accepts the loss of a majority.
    const change: MemberChange =
      replacement === undefined
        ? { kind: 'remove', name, isHealing: !byOperator }
        : { kind: 'join', member: { ...replacement, weight: 1 }, instead: name };
    askUntilSettled(this.#dependencies, change, (result) => {
      const refusal = result.outcome === 'refused' ? result.error.code : undefined;
      // The removal may be refused because other nodes are leaving at the same time. Replace the node instead.
      if (refusal === 'TOO_FEW_MEMBERS') this.#ask(dead, cluster.drawMember());
      // A member that was leaving may be gone already.
      else if (refusal === 'UNKNOWN_MEMBER' && replacement !== undefined) this.#ask(dead, undefined);
      else if (result.outcome !== 'changed' && refusal !== 'UNKNOWN_MEMBER') return false;
      else {
        cluster.dismiss(dead);
        if (result.outcome === 'changed' && replacement !== undefined)
          cluster.recruit(replacement).join(result.topology);
        this.#isOpen = false;
      }
      return true;
    });
  }
}
