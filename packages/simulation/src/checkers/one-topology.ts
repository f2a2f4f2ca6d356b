/**
 * There is one topology of each epoch: every node that goes by an epoch goes by the same, none goes back to an earlier one
 * while it lives, and a change is in it if and only if that is what its asker may have been told, at once at every node that
 * the asked one does not believe down and did not name. Nobody is told an epoch before a majority of its voters have accepted it, and
 * of those before where it changes them. Checked while the simulation runs.
 */
import { encodeTopologyRecord, type TopologyState } from '@kv/wire';
import type { Violation } from '../history/history.ts';

export type ChangeOutcome = 'changed' | 'refused' | 'unavailable' | 'unknown';

export class OneTopology {
  readonly #violations: Violation[] = [];
  /** Of each epoch that a node went by, what it was. */
  readonly #known = new Map<number, string>();
  /** The topology that each life of a node went by last. */
  readonly #lastOf = new Map<string, TopologyState>();
  readonly #decided = new Set<string>();
  readonly #told = new Map<string, ChangeOutcome>();
  /** Of each epoch. */
  readonly #voters = new Map<number, Set<string>>();
  readonly #spread = new Set<number>([1]);

  get violations(): readonly Violation[] {
    return this.#violations;
  }

  /** A node goes by this topology. @param node its name and generation */
  seen(node: string, state: TopologyState): void {
    const before = this.#lastOf.get(node);
    if (state === before) return;
    if (before !== undefined && state.epoch < before.epoch) {
      this.#violated(`${node} went back from epoch ${before.epoch} to ${state.epoch}`);
    }
    this.#lastOf.set(node, state);
    for (const id of state.changes) this.#decided.add(id);
    this.#compare(`${node} goes by`, state);
  }

  /** A voter says that it accepted the epoch. */
  accepted(epoch: number, voter: string): void {
    const voters = this.#voters.get(epoch) ?? new Set();
    this.#voters.set(epoch, voters.add(voter));
  }

  /** A member tells others of the epoch, which it may have proposed itself. */
  spread(by: string, { epoch, voters, elastic }: TopologyState): void {
    if (this.#spread.has(epoch)) return;
    this.#spread.add(epoch);
    this.accepted(epoch, by);
    const accepted = this.#voters.get(epoch);
    for (const set of [voters, elastic?.votersBefore ?? []]) {
      const count = set.filter((voter) => accepted?.has(voter)).length;
      if (set.length === 0 || 2 * count > set.length) continue;
      this.#violated(`epoch ${epoch} was told when ${count} of ${set.length} voters had accepted it`);
    }
  }

  /** A change ended; `state`: the topology that it was told to have led to. */
  told(id: string, outcome: ChangeOutcome, state?: TopologyState): void {
    this.#told.set(id, outcome);
    if (state !== undefined) this.#compare(`the change ${id} led to`, state);
  }

  /** At the moment in which a change was told as made. `bound`: those who must go by it from now on. */
  toldAs(made: TopologyState, bound: readonly { readonly node: string; readonly epoch: number }[]): void {
    for (const { node, epoch } of bound) {
      if (epoch >= made.epoch) continue;
      this.#violated(`epoch ${made.epoch} was told as made while ${node}, not named as behind, went by epoch ${epoch}`);
    }
  }

  /** All is healed and told: who runs goes by the same epoch, and every change that was promised is in some epoch. */
  settled(running: readonly { readonly node: string; readonly epoch: number }[]): void {
    const epochs = new Set(running.map(({ epoch }) => epoch));
    if (epochs.size > 1) {
      this.#violated(`after all healed, ${running.map(({ node, epoch }) => `${node} is at ${epoch}`).join(', ')}`);
    }
    for (const [id, outcome] of this.#told) {
      const isDecided = this.#decided.has(id);
      if (outcome === 'changed' && !isDecided) this.#violated(`the change ${id} was told as made and is in no epoch`);
      const isMade = outcome === 'refused' || outcome === 'unavailable';
      if (isMade && isDecided) this.#violated(`the change ${id} was told as ${outcome} and was made`);
    }
  }

  #compare(who: string, state: TopologyState): void {
    const found = withoutAddresses(state);
    const known = this.#known.get(state.epoch);
    if (known === undefined) this.#known.set(state.epoch, found);
    else if (known !== found) this.#violated(`${who} another topology of epoch ${state.epoch} than was known of it`);
  }

  #violated(message: string): void {
    this.#violations.push({ check: 'one-topology', operations: [], message });
  }
}

/** Addresses are each member's own to say. */
function withoutAddresses(state: TopologyState): string {
  const members = state.members.map((member) => ({ ...member, address: '' }));
  return encodeTopologyRecord({ ...state, members }).join();
}
