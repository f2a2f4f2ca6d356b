/** Keeps a `Peer` for each address that the client uses, and ranks the addresses by their state. */
import { KvError } from '../values/errors.ts';
import { Peer, type PeerHandlers } from './peer.ts';
import type { ClientPorts } from './ports.ts';
import type { Session } from './session.ts';

/** If all nodes are silent this long, the client assumes an outage. Even an overloaded node sends a refusal or answers a ping sooner. */
const outageAfterMs = 2000;

export class Peers {
  /** The time of the last answer from any node, in monotonic milliseconds. */
  heardAt: number = Number.NEGATIVE_INFINITY;
  /** The shortest round trip to any node, infinite before the first. */
  quickestMs: number = Number.POSITIVE_INFINITY;
  isClosed = false;
  readonly #ports: ClientPorts;
  readonly #handlers: PeerHandlers;
  readonly #peers = new Map<string, Peer>();
  /** The peers that have a session, in the order of their dials. */
  readonly #connected = new Set<Peer>();
  /** The peers that are down or unreached. The set is nearly always empty, and then requests need not rank their nodes. */
  readonly #failed = new Set<Peer>();

  constructor(ports: ClientPorts, handlers: PeerHandlers) {
    this.#ports = ports;
    this.#handlers = {
      ...handlers,
      heard: (session, header, clock) => {
        this.heardAt = session.heardAt;
        this.quickestMs = Math.min(this.quickestMs, session.quickestMs);
        handlers.heard(session, header, clock);
      },
      avoided: (address, reason) => {
        if (reason === undefined) this.#failed.delete(this.at(address));
        else this.#failed.add(this.at(address));
        handlers.avoided(address, reason);
      },
    };
  }

  at(address: string): Peer {
    let peer = this.#peers.get(address);
    if (peer !== undefined) return peer;
    this.#peers.set(address, (peer = new Peer(this.#ports, address, this.#handlers, this.#connected)));
    if (this.isClosed) peer.retire();
    return peer;
  }

  /** Forgets all other addresses, unless they still have a link. Otherwise the map would grow for years as servers come and go. */
  keepOnly(addresses: readonly string[]): void {
    const kept = new Set(addresses);
    for (const [address, peer] of this.#peers) {
      if (kept.has(address) || peer.hasLinks) continue;
      this.#peers.delete(address);
      this.#failed.delete(peer);
    }
  }

  /** The oldest open session, if there is one. */
  anyOpen(): Session | undefined {
    return [...this.#connected].find(({ session }) => session?.isOpen === true && !session.isStuck)?.session;
  }

  /** If no node answers, returns the error for a request that could not be sent. */
  outage(): KvError | undefined {
    const isConnected = this.anyOpen() !== undefined;
    if (isConnected && this.#ports.clock.monotonicMs() - this.heardAt < outageAfterMs) return undefined;
    return new KvError(isConnected ? 'TIMEOUT' : 'UNREACHABLE', 'no node answered, so the request was not sent');
  }

  /** True for an unreached address, and for a new address while any other address is unreached. */
  isProbablyUnreached(address: string): boolean {
    if (this.#failed.size === 0) return false;
    const { state } = this.at(address);
    return state === 'unreached' || (state === 'new' && [...this.#failed].some((peer) => peer.state === 'unreached'));
  }

  /** Orders the addresses: usable nodes first, then nodes that are down, then unreached addresses. It also probes the last two groups. */
  bestFirst(addresses: readonly string[]): readonly string[] {
    if (this.#failed.size === 0) return addresses;
    const [ready, avoided, unreached]: [string[], string[], string[]] = [[], [], []];
    for (const address of addresses) {
      if (this.isProbablyUnreached(address)) unreached.push(address);
      else (this.at(address).probe() ? ready : avoided).push(address);
    }
    const isCutOff = !this.#isAnyOpen(addresses);
    for (const address of unreached) {
      if (isCutOff) this.at(address).connect();
      else this.at(address).redial();
    }
    return [...ready, ...avoided, ...unreached];
  }

  /** True if no session to these addresses is open, and no session is likely to open soon. */
  areOutOfReach(addresses: readonly string[]): boolean {
    if (this.#failed.size === 0 || this.#isAnyOpen(addresses)) return false;
    return addresses.some((each) => this.isProbablyUnreached(each)) || this.#haveFailed(addresses);
  }

  /** Returns a seed that belongs to another cluster, but only if no session is open and every address in `tried` has failed. */
  foreignSeed(seeds: readonly string[], tried: () => readonly string[]): string | undefined {
    const foreign = seeds.find((seed) => this.at(seed).isForeign);
    if (foreign === undefined || this.anyOpen() !== undefined) return undefined;
    return this.#haveFailed(tried()) ? foreign : undefined;
  }

  close(): void {
    this.isClosed = true;
    for (const peer of this.#peers.values()) peer.retire();
    for (const peer of [...this.#connected, ...this.#peers.values()]) peer.close();
  }

  #isAnyOpen(addresses: readonly string[]): boolean {
    return addresses.some((address) => this.at(address).isOpen);
  }

  #haveFailed(addresses: readonly string[]): boolean {
    return addresses.every((address) => this.at(address).hasFailed);
  }
}
