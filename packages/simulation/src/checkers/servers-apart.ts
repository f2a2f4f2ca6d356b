/**
 * Checks in every announced epoch that nodes which share a server do not weaken the cluster:
 * - No server has two replicas of a range, also while the range moves.
 * - No server gets most voters while all previous voters stay.
 *
 * A cluster on fewer than three servers cannot promise this, so the check ends if nodes share a server in such a cluster.
 */
import type { TopologyState } from '@kv/wire';
import { RingTopology } from '@kv/cluster-node/internal';
import type { Violation } from '../history/history.ts';

export class ServersApart {
  readonly #violations: Violation[] = [];
  readonly #checked = new Set<number>();
  #applies = true;

  get violations(): readonly Violation[] {
    return this.#violations;
  }

  seen(state: TopologyState): void {
    const { epoch, members, keyspaces, owners, voters, elastic } = state;
    if (!this.#applies || this.#checked.has(epoch)) return;
    this.#checked.add(epoch);
    const hosts = new Map(members.map(({ id, address }) => [id, address.slice(0, address.lastIndexOf(':'))]));
    const servers = new Set(hosts.values()).size;
    if (servers === members.length) return;
    this.#applies = servers >= 3;
    if (!this.#applies) return;
    const mostOnOne = (ids: readonly string[]): number =>
      Math.max(...ids.map((id) => ids.filter((other) => (hosts.get(other) ?? other) === hosts.get(id)).length));
    const topology = new RingTopology(state);
    for (const keyspace of keyspaces) {
      const partition = owners.findIndex((_, each) => mostOnOne(topology.owners(keyspace, each)) > 1);
      if (partition >= 0)
        return this.#violated(`a server has two replicas of ${keyspace.name}/${partition} in epoch ${epoch}`);
    }
    const staying = members.filter((_, index) => elastic?.leaving.includes(index) !== true).map(({ id }) => id);
    const before = elastic?.votersBefore ?? [];
    const isFreeChoice = before.length > 0 && before.every((voter) => staying.includes(voter));
    if (isFreeChoice && 2 * mostOnOne(voters) > voters.length)
      this.#violated(`a server gets most voters in epoch ${epoch}`);
  }

  #violated(message: string): void {
    this.#applies = false;
    this.#violations.push({ check: 'servers-apart', operations: [], message });
  }
}
