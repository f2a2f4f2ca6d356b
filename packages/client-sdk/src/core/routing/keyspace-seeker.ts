/**
 * Looks up a keyspace that the client does not know, or knows under an old id. It may have been created after the topology was fetched. A
 * single node may have missed the creation, but once it is announced, any majority of the voters includes one that knows it. Before that,
 * another node may know more than the voters, so a node that has reported a later epoch is asked too.
 */
import { majority } from '@kv/quorum';
import type { ClientPorts } from '../transport/ports.ts';
import { closedError, KvError } from '../values/errors.ts';
import { type CallContext, within } from './call-context.ts';
import type { Fetched, FetchOptions } from './topology-fetch.ts';
import type { TopologyView } from './topology-view.ts';

export interface KeyspaceSeekerDependencies {
  readonly ports: Pick<ClientPorts, 'clock' | 'timers'>;
  /** Returns the current topology. */
  readonly topology: () => Pick<TopologyView, 'addresses' | 'voters' | 'idOf'>;
  /** False until the client has a topology. */
  readonly isConnected: () => boolean;
  /** Returns the address of a node that has a later topology than the client, if one is known. */
  readonly ahead: () => string | undefined;
  /** Gets the first topology, by the deadline of the call. */
  readonly connect: (call: CallContext) => Promise<void>;
  /** The addresses that the client was given. They may be the only ones that it can reach. */
  readonly seeds: readonly string[];
  readonly isClosed: () => boolean;
  /** Learns the topology from a node. */
  readonly fetchTopology: (address: string, options?: FetchOptions) => Promise<Fetched>;
  /** Returns CLUSTER_REPLACED if these addresses have all failed and another cluster answers at a seed. */
  readonly replaced: (tried: () => readonly string[]) => KvError | undefined;
}

/** If too few voters have answered by this time, the client asks a seed to consult the voters. */
const votersWithinMs = 250;

export class KeyspaceSeeker {
  readonly #dependencies: KeyspaceSeekerDependencies;
  /** The lookups in flight, by old id and name. */
  readonly #inFlight = new Map<string, Promise<void>>();

  constructor(dependencies: KeyspaceSeekerDependencies) {
    this.#dependencies = dependencies;
  }

  /** Returns undefined for an unknown keyspace, and before the client has connected. */
  idOf(keyspace: string): number | undefined {
    const { isConnected, topology } = this.#dependencies;
    return isConnected() ? topology().idOf(keyspace) : undefined;
  }

  /**
   * Connects if needed. Resolves once the keyspace is known, or a majority of the voters has answered.
   * @param gone the id that the client has, and that nodes no longer know
   * @throws KvError TOO_FEW_VOTERS, CLOSED, TIMEOUT, ABORTED, and the errors of a first connection
   */
  async seek(keyspace: string, call: CallContext, gone?: number): Promise<void> {
    if (!this.#dependencies.isConnected()) {
      await this.#dependencies.connect(call);
      if (this.idOf(keyspace) !== undefined) return;
    }
    const question = `about keyspace ${JSON.stringify(keyspace)}`;
    await within(call, this.#dependencies.ports, { waited: this.#askOnce(keyspace, gone), question });
  }

  #askOnce(keyspace: string, gone: number | undefined): Promise<void> {
    const sameQuestion = `${gone ?? ''} ${keyspace}`;
    const inFlight = this.#inFlight.get(sameQuestion);
    if (inFlight !== undefined) return inFlight;
    const sought = this.#askAll(keyspace, gone).finally(() => this.#inFlight.delete(sameQuestion));
    this.#inFlight.set(sameQuestion, sought);
    return sought;
  }

  async #askAll(keyspace: string, gone: number | undefined): Promise<void> {
    await this.#askVoters(keyspace, gone);
    const ahead = this.#isFound(keyspace, gone) ? undefined : this.#dependencies.ahead();
    if (ahead !== undefined) await this.#dependencies.fetchTopology(ahead);
  }

  #isFound(keyspace: string, gone: number | undefined): boolean {
    return ![undefined, gone].includes(this.idOf(keyspace));
  }

  #askVoters(keyspace: string, gone: number | undefined): Promise<void> {
    const { ports, topology, seeds, fetchTopology } = this.#dependencies;
    const { voters, addresses: usable } = topology();
    const addresses = [...new Set([...voters.filter((voter) => usable.includes(voter)), ...seeds])];
    const failures = new Map<string, string>();
    const answered: string[] = [];
    const votersHeard = (): number => answered.filter((address) => voters.includes(address)).length;
    const askSeeds = (): Promise<boolean> => this.#askVotersThrough(seeds.filter((seed) => answered.includes(seed)));
    return new Promise((resolve, reject) => {
      const late = ports.timers.set(
        votersWithinMs,
        () => void askSeeds().then((isConfirmed) => isConfirmed && resolve()),
      );
      const heard = async (address: string, { failure }: Fetched): Promise<void> => {
        if (failure === undefined) answered.push(address);
        else failures.set(address, failure);
        const isKnown = votersHeard() >= majority(voters.length) || this.#isFound(keyspace, gone);
        if (!isKnown && answered.length + failures.size < addresses.length) return;
        late.cancel();
        if (isKnown || (await askSeeds())) resolve();
        else reject(this.#unknown({ keyspace, gone, voters: voters.length, votersHeard: votersHeard(), failures }));
      };
      for (const address of addresses) void fetchTopology(address).then((fetched) => heard(address, fetched));
    });
  }

  /**
   * Asks these nodes to consult the voters, which a client behind a tunnel cannot reach itself. Returns true if one node reached a
   * majority.
   */
  async #askVotersThrough(addresses: readonly string[]): Promise<boolean> {
    for (const address of addresses) {
      const { failure } = await this.#dependencies.fetchTopology(address, { ofVoters: true });
      if (failure === undefined) return true;
    }
    return false;
  }

  #unknown({ keyspace, gone, voters, votersHeard, failures }: FailedSearch): KvError {
    const { isClosed, replaced } = this.#dependencies;
    if (isClosed()) return closedError();
    const where = gone === undefined ? 'is not known to this client' : 'may have been dropped';
    const text = `keyspace ${JSON.stringify(keyspace)} ${where}`;
    const counted = `needed ${majority(voters)} of ${voters} voters, got ${votersHeard}`;
    const silent = [...failures].map(([address, failure]) => `${address} (${failure})`).join(', ');
    return (
      replaced(() => [...failures.keys()]) ??
      new KvError(
        'TOO_FEW_VOTERS',
        `${text}; ${silent ? `${counted}: no answer from ${silent}` : 'the node reached no majority of the voters'}`,
      )
    );
  }
}

interface FailedSearch {
  readonly keyspace: string;
  readonly gone: number | undefined;
  /** The number of all voters. `votersHeard` counts the voters that answered. */
  readonly voters: number;
  readonly votersHeard: number;
  /** The reason for each address that did not answer. */
  readonly failures: ReadonlyMap<string, string>;
}
