/**
 * Chooses the IP address for each dial to a peer that has a host name. Beside DNS there is the source address of the peer's own
 * connection to this node. It is right while DNS is dead or still has the old address of a restarted pod, but it is wrong behind NAT.
 * So dials alternate between the two while they fail, and keep to the one that works. The certificate and the hello prove who answers.
 */
import { isIP, type LookupFunction } from 'node:net';
import { cachedLookup, lookupWith } from '@kv/client-sdk/internal/dns';

export class PeerRoute {
  #source: string | undefined;
  /**
   * Whether the source address is worth dialing. A dial to it clears this flag until the dial succeeds or the peer is heard again, so a
   * dead peer is dialed only through DNS.
   */
  #isSourceAlive = false;
  #prefersSource = false;
  #usesSource = false;
  /** The IP address of the last dial that reached the peer. */
  #reachedAt: string | undefined;

  /** True if the last dial went to the source address, and not to an address of the name. */
  get usesSource(): boolean {
    return this.#usesSource;
  }

  /**
   * Records that the peer has connected from this IP address, and was authenticated.
   * @returns true if the peer has moved: it was reached at its last source address, and now has another one
   */
  connectedFrom(remoteAddress: string): boolean {
    const source = unmapped(remoteAddress);
    const hasMoved = this.#source !== undefined && this.#source === this.#reachedAt && this.#source !== source;
    this.#source = source;
    this.#isSourceAlive = true;
    this.#prefersSource ||= hasMoved;
    return hasMoved;
  }

  heard(): void {
    this.#isSourceAlive = true;
  }

  /** Returns the option `lookup` for the next dial. The dial counts as failed unless {@link reached} follows. */
  nextLookup(): LookupFunction {
    const address = this.#prefersSource && this.#isSourceAlive ? this.#source : undefined;
    this.#usesSource = address !== undefined;
    this.#prefersSource = !this.#usesSource;
    if (address === undefined) return cachedLookup;
    this.#isSourceAlive = false;
    return lookupWith(() => Promise.resolve([{ address, family: isIP(address) }]));
  }

  /** Records that a dial has reached the peer at this IP address. */
  reached(remoteAddress: string | undefined): void {
    this.#reachedAt = remoteAddress && unmapped(remoteAddress);
    this.#prefersSource = this.#usesSource;
    this.#isSourceAlive = true;
  }
}

/** A server that listens at `[::]` sees an IPv4 address as `::ffff:10.0.0.1`. */
function unmapped(address: string): string {
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}
