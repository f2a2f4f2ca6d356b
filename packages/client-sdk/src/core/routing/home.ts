/**
 * Decides in which data centre the client sends its requests. A bundle for browsers leaves this out.
 *
 * The client's _home_ is the data centre that it names, or else that of its first seed. While all nodes there have failed, it uses
 * another data centre. It returns once its home has the writes that it missed.
 */
import type { Stamp } from '@kv/quorum';
import type { TopologyMember, TopologyState } from '@kv/wire';
import { withoutWitnesses } from '@kv/wire/internal';
import type { Peer } from '../transport/peer.ts';
import type { Peers } from '../transport/peers.ts';
import type { ClientPorts } from '../transport/ports.ts';
import type { Session } from '../transport/session.ts';
import type { Target } from '../transport/target.ts';
import { maxMembers } from './ring-placement.ts';

export interface HomeDependencies {
  readonly ports: Pick<ClientPorts, 'clock' | 'warn'>;
  readonly target: Pick<Target, 'nodes' | 'dataCentre' | 'rack'>;
  readonly peers: Pick<Peers, 'at'>;
  readonly stamp: () => Stamp;
  /** Called with the last topology when the client must use another data centre. */
  readonly learn: (state: TopologyState) => void;
}

/** The data centre that the client belongs to. */
interface Site {
  readonly name: string | undefined;
  /** The ids of the data centre's members. They identify the data centre if it is renamed. */
  readonly members: ReadonlySet<string>;
  /** The index of the seed that lies in this data centre and made it the home, or -1 if the option `dataCentre` named it. */
  readonly rank: number;
}

/** While the client uses another data centre, it asks its home nodes at this interval whether they have caught up. */
const askEveryMs = 1000;

export class Home {
  readonly #dependencies: HomeDependencies;
  /** The member that first answered at each seed. A seed may be another name of a member, or a load balancer. */
  readonly #seedIds = new Map<string, string>();
  #state: TopologyState | undefined;
  /** The ids of the members by their addresses, seeds included, for each data centre. */
  #addresses = new Map<string | undefined, Map<string, string>>();
  #site: Site | undefined;
  #rack: string | undefined;
  /** The ids of the members of the client's rack. They identify the rack if it is renamed. */
  #rackMembers: ReadonlySet<string> = new Set();
  /** The data centre that gets the requests. */
  #used: string | undefined;
  /** Set while the client is away from home. Marks the sessions whose node has caught up, or was asked and has not answered yet. */
  #answers: WeakMap<Session, 'caught-up' | 'asked'> | undefined;
  #askedAt = Number.NEGATIVE_INFINITY;

  constructor(dependencies: HomeDependencies) {
    this.#dependencies = dependencies;
  }

  /** The present name of the client's rack, as of the last call of {@link centreIn}. */
  get rack(): string | undefined {
    return this.#rack ?? this.#dependencies.target.rack;
  }

  /** Returns the data centre to use with this topology. */
  centreIn(state: TopologyState): string | undefined {
    if (state !== this.#state) this.#adopt(state);
    return (this.#used = this.#choose());
  }

  greeted(address: string, member: string): void {
    if (this.#seedIds.has(address) || !this.#dependencies.target.nodes.includes(address)) return;
    this.#seedIds.set(address, member);
    if (this.#state !== undefined) this.#adopt(this.#state);
    this.review();
  }

  /** Switches the data centre if another one is now the better choice. Call it when a node has failed or answers again. */
  review(): void {
    if (this.#state !== undefined && this.#choose() !== this.#used) this.#dependencies.learn(this.#state);
  }

  /** Asks the home nodes whether they have caught up. It runs on received frames, not on a timer, so an idle client sends nothing. */
  heard(): void {
    if (this.#answers === undefined) return;
    const now = this.#dependencies.ports.clock.monotonicMs();
    if (now < this.#askedAt + askEveryMs) return;
    this.#askedAt = now;
    for (const peer of this.#peersIn(this.#site?.name)) this.#ask(peer);
    this.review();
  }

  /**
   * True if a watcher at this address must return to the data centre that gets the requests. The watcher left while too few nodes there
   * were up, and would now stall in a network partition. In a keyspace without a local read level the watcher stays, because its node may
   * be on the only side that has a majority.
   */
  callsBack(address: string | undefined, keyspace: string): boolean {
    const used = this.#used;
    const near = this.#addresses.get(used);
    if (address === undefined || near === undefined || near.has(address)) return false;
    const isFar = [...this.#addresses.values()].some((members) => members.has(address));
    if (!isFar || this.#state?.keyspaces.find(({ name }) => name === keyspace)?.readLevel.startsWith('local-') !== true)
      return false;
    const ready = this.#peersIn(used).filter((peer) => peer.probe() && peer.state === 'up');
    return 2 * new Set(ready.map((peer) => near.get(peer.address))).size > new Set(near.values()).size;
  }

  #adopt(state: TopologyState): void {
    const { ports, target } = this.#dependencies;
    const { members } = state;
    const seeds = target.nodes.map(
      (seed) =>
        members.find(({ id }) => id === this.#seedIds.get(seed)) ?? members.find(({ address }) => address === seed),
    );
    const before = this.#site;
    const site = this.#siteAmong(members, seeds);
    this.#state = state;
    this.#site = site;
    this.#addresses = new Map();
    const note = (address: string, { id, dataCentre }: TopologyMember): unknown =>
      this.#addresses.set(dataCentre, (this.#addresses.get(dataCentre) ?? new Map<string, string>()).set(address, id));
    for (const [rank, member] of seeds.entries()) if (member !== undefined) note(target.nodes[rank] ?? '', member);
    for (const member of members) note(member.address, member);
    if (site !== undefined && before !== undefined && ![...site.members].some((id) => before.members.has(id))) {
      // The home data centre has changed. If a preferred data centre has appeared, it may have just started, so the client waits until it
      // has caught up. If the old home was removed, the new home is already getting the requests.
      this.#answers = site.rank < before.rank ? new WeakMap() : undefined;
    }
    if (target.dataCentre !== undefined && target.dataCentre !== site?.name) {
      const names = [...this.#addresses.keys()].filter((name) => name !== undefined).join(', ') || 'no data centres';
      const found = `no node is in the data centre ${JSON.stringify(target.dataCentre)}; the cluster has ${names}`;
      ports.warn?.('KV_UNKNOWN_DATA_CENTRE', `${found}. The client prefers ${site?.name ?? 'none'}`);
    }
    this.#findRack(members.filter(({ dataCentre }) => site === undefined || dataCentre === site.name));
  }

  /**
   * Finds the rack that the client has named. If no member has that name any more, the client follows the rack's members.
   * @param members those of the home data centre
   */
  #findRack(members: readonly TopologyMember[]): void {
    const { ports, target } = this.#dependencies;
    if (target.rack === undefined) return;
    const found =
      members.find(({ rack }) => rack === target.rack) ?? members.find(({ id }) => this.#rackMembers.has(id));
    if (found !== undefined) {
      this.#rack = found.rack;
      this.#rackMembers = new Set(members.flatMap(({ id, rack }) => (rack === found.rack ? id : [])));
    }
    if (found?.rack === target.rack) return;
    const names = [...new Set(members.flatMap(({ rack }) => rack ?? []))].sort().join(', ') || 'no racks';
    const unknown = `no node is in the rack ${JSON.stringify(target.rack)}; ${this.#site?.name ?? 'the cluster'} has ${names}`;
    ports.warn?.('KV_UNKNOWN_RACK', `${unknown}. The client prefers ${found?.rack ?? 'none'}`);
  }

  /** @param seeds the member at each seed, if it is known */
  #siteAmong(members: readonly TopologyMember[], seeds: readonly (TopologyMember | undefined)[]): Site | undefined {
    const { dataCentre: named } = this.#dependencies.target;
    const siteOf = (name: string | undefined, rank: number): Site => ({
      ...{ name, rank },
      members: new Set(members.flatMap(({ id, dataCentre }) => (dataCentre === name ? id : []))),
    });
    if (named !== undefined && members.some(({ dataCentre }) => dataCentre === named)) return siteOf(named, -1);
    const before = this.#site;
    const rank = seeds.findIndex((member) => member !== undefined);
    const remaining = members.find(({ id }) => before?.members.has(id));
    // The home data centre stays the same even if the seed that chose it has left the cluster.
    if (before && remaining && (rank < 0 || before.rank < rank)) return siteOf(remaining.dataCentre, before.rank);
    return rank < 0 ? undefined : siteOf(seeds[rank]?.dataCentre, rank);
  }

  #choose(): string | undefined {
    const home = this.#site?.name;
    const others = [...this.#addresses.keys()].filter((name) => name !== undefined && name !== home);
    if (home === undefined || others.length === 0) this.#answers = undefined;
    else if (this.#hasFailed(home)) this.#answers ??= new WeakMap();
    else if (this.#hasCaughtUp()) this.#answers = undefined;
    if (this.#answers === undefined) return home;
    const usable = others.filter((name) => !this.#hasFailed(name));
    const storing = withoutWitnesses(this.#state?.members ?? []);
    const largerThan = (nodes: number): string | undefined =>
      usable.find((name) => storing.filter(({ dataCentre }) => dataCentre === name).length > nodes);
    // Prefer a data centre of several nodes: a single node would coordinate all requests, and may hold no replicas whatever its weight.
    return largerThan(1) ?? largerThan(0) ?? usable[0] ?? home;
  }

  /**
   * True if no node of this data centre is up, and `maxMembers` of its nodes (or all, if fewer) have failed. One request tries only some
   * nodes, so waiting for all to fail could take for ever.
   */
  #hasFailed(name: string | undefined): boolean {
    const peers = this.#peersIn(name);
    if (peers.some(({ state }) => state === 'up')) return false;
    const members = this.#addresses.get(name);
    const failed = new Set(peers.flatMap(({ address, hasFailed }) => (hasFailed ? members?.get(address) : [])));
    return failed.size >= Math.min(maxMembers, new Set(members?.values()).size);
  }

  /** True if a majority of the home nodes is up, and all home nodes that are up have caught up. */
  #hasCaughtUp(): boolean {
    const answers = this.#answers;
    if (answers === undefined || this.#site === undefined) return false;
    const { name, members } = this.#site;
    const up = this.#peersIn(name).filter(({ state }) => state === 'up');
    const ids = new Set(up.map(({ address }) => this.#addresses.get(name)?.get(address)));
    return 2 * ids.size > members.size && up.every(({ session }) => session && answers.get(session) === 'caught-up');
  }

  #peersIn(name: string | undefined): Peer[] {
    return [...(this.#addresses.get(name)?.keys() ?? [])].map((address) => this.#dependencies.peers.at(address));
  }

  #ask(peer: Peer): void {
    if (peer.state === 'down') peer.probe();
    else peer.redial();
    const answers = this.#answers;
    const { session } = peer;
    if (answers === undefined || session?.isOpen !== true) return;
    if (answers.has(session)) return;
    answers.set(session, 'asked');
    session.ask({
      message: () => ({ type: 'topology-request', spread: false, journals: false, ifCaughtUp: true }),
      header: (operationId) => ({
        operationId,
        epoch: 0,
        keyspaceId: 0,
        deadlineMs: 0,
        stamp: this.#dependencies.stamp(),
      }),
      answered: ({ message }) => {
        if (message.type === 'topology') answers.set(session, 'caught-up');
        else answers.delete(session);
        this.review();
      },
      lost: () => undefined,
      unsendable: () => undefined,
    });
  }
}
