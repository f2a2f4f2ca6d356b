/**
 * Limits the number of connections, so that the node keeps file descriptors for its storage and for other members. At the limit a
 * new connection replaces an old one: first a connection that never sent a request, then the one that has been idle longest. So a
 * node can serve a thousand clients that send a request now and then, and an operator can always connect. Connections of one address
 * have a limit of their own, at which they replace only each other. Event streams stay for hours and cannot be
 * replaced, so they may not fill either limit.
 */
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';

export interface ConnectionLimiterDependencies {
  /** The limit for all connections. */
  readonly max: number;
  /** The limit for the connections from one address. Default: none. */
  readonly maxPerAddress?: (address: string) => number;
  /** Called when a connection is closed because of a limit, with that limit. */
  readonly closing: (limit: { readonly most: number; readonly address?: string }) => void;
}

/**
 * The reason why a connection was closed. `total`: too many connections. `address`: too many from one address. `hello`:
 * its hello was late or refused. `slow-request`: a request took too long to arrive. `unread`: the client did not read
 * its answers.
 */
export type ClosingReason = 'total' | 'address' | 'hello' | 'slow-request' | 'unread';

interface Admitted {
  readonly address: string;
  /** The number of requests in progress. */
  underWay: number;
  /** True once the connection has sent a request. */
  isUsed: boolean;
  isStream: boolean;
}

/** A new connection has this long to send a request before it counts as silent. */
const graceMs = 20;

/** Returns how many connections within this limit may be event streams. */
const maxStreams = (connections: number): number => connections - Math.min(1024, Math.floor(connections / 8));

export class ConnectionLimiter {
  readonly #dependencies: ConnectionLimiterDependencies;
  readonly #open = new Map<Duplex, Admitted>();
  /** Open connections of each address. */
  readonly #ofAddress = new Map<string, number>();
  /** Event streams of each address. */
  readonly #streamsOfAddress = new Map<string, number>();
  #streams = 0;
  readonly #closings = new Map<ClosingReason, number>();
  /** Connections in their first milliseconds without a request. */
  readonly #new = new Set<Duplex>();
  /** Older connections without a request, the oldest first. */
  readonly #silent = new Set<Duplex>();
  /**
   * The connections whose requests are all answered, the longest idle first. A connection that gets a new request stays here until the next
   * search for a connection to close, so that a series of requests does not change the set.
   */
  readonly #idle = new Set<Duplex>();
  /** The last connection in `#idle`, if it is known. */
  #latestIdle: Admitted | undefined;

  constructor(dependencies: ConnectionLimiterDependencies) {
    this.#dependencies = dependencies;
  }

  /** Connections that were closed because of a limit. */
  get closings(): ReadonlyMap<ClosingReason, number> {
    return this.#closings;
  }

  countClosing(reason: ClosingReason): void {
    this.#closings.set(reason, (this.#closings.get(reason) ?? 0) + 1);
  }

  /** Adds a new connection. At a limit it closes another one, or this one if all others are in use. */
  admit(socket: Duplex): void {
    const { remoteAddress: address = 'unknown' } = socket as Socket;
    if (!this.#makeRoom(socket, address)) return;
    this.#open.set(socket, { address, underWay: 0, isUsed: false, isStream: false });
    count(this.#ofAddress, address, 1);
    this.#new.add(socket);
    // If the event loop was busy, the timer fires before Node reads the pending input. `setImmediate` waits until the input is read.
    setTimeout(() => setImmediate(() => this.#new.delete(socket) && this.#silent.add(socket)), graceMs);
    socket.once('close', () => this.#forget(socket));
  }

  /** Moves a connection to another socket, as happens after the TLS handshake. */
  replace(before: Duplex, socket: Duplex): void {
    this.#forget(before);
    this.admit(socket);
  }

  /**
   * Protects the connection from being closed until the matching `end`: for a request, or for a member's whole
   * connection.
   */
  begin(socket: Duplex): void {
    const admitted = this.#open.get(socket);
    if (admitted === undefined) return;
    admitted.underWay += 1;
    if (admitted.isUsed) return;
    admitted.isUsed = true;
    this.#new.delete(socket);
    this.#silent.delete(socket);
  }

  end(socket: Duplex): void {
    const admitted = this.#open.get(socket);
    if (admitted === undefined) return;
    admitted.underWay -= 1;
    if (admitted.underWay !== 0 || this.#latestIdle === admitted) return;
    this.#idle.delete(socket);
    this.#idle.add(socket);
    this.#latestIdle = admitted;
  }

  /** Counts the connection as an event stream until it closes. Returns false if that would leave too few for requests. */
  admitStream(socket: Duplex): boolean {
    const { max, maxPerAddress } = this.#dependencies;
    const admitted = this.#open.get(socket);
    if (admitted === undefined || admitted.isStream) return true;
    const { address } = admitted;
    if (this.#streams >= maxStreams(max)) return false;
    if ((this.#streamsOfAddress.get(address) ?? 0) >= maxStreams(maxPerAddress?.(address) ?? Infinity)) return false;
    admitted.isStream = true;
    this.#streams += 1;
    count(this.#streamsOfAddress, address, 1);
    return true;
  }

  /** Closes a connection if there are too many. Returns false if it closed the new one. */
  #makeRoom(socket: Duplex, address: string): boolean {
    const { max, maxPerAddress, closing } = this.#dependencies;
    const maxHere = maxPerAddress?.(address) ?? Infinity;
    const isAddressFull = this.#countOf(address) >= maxHere;
    if (!isAddressFull && this.#open.size < max) return true;
    const closed = (isAddressFull ? this.#leastNeededOf(address) : this.#leastNeeded()) ?? socket;
    // The descriptor is free at once, though the event `close` comes later.
    this.#forget(closed);
    closed.destroy();
    this.countClosing(isAddressFull ? 'address' : 'total');
    closing(isAddressFull ? { most: maxHere, address } : { most: max });
    return closed !== socket;
  }

  #countOf(address: string): number {
    return this.#ofAddress.get(address) ?? 0;
  }

  #leastNeededOf(address: string): Duplex | undefined {
    for (const unused of [this.#silent, this.#stillIdle()]) {
      for (const socket of unused) if (this.#open.get(socket)?.address === address) return socket;
    }
    return undefined;
  }

  /** Picks the connection to close. New connections may fill at most half of the limit, so that a burst does not evict all idle ones. */
  #leastNeeded(): Duplex | undefined {
    const [silent] = this.#silent;
    if (silent !== undefined || this.#new.size >= this.#dependencies.max / 2) return silent;
    const [idle] = this.#stillIdle();
    return idle;
  }

  *#stillIdle(): Generator<Duplex> {
    this.#latestIdle = undefined;
    for (const socket of this.#idle) {
      if (this.#open.get(socket)?.underWay === 0) yield socket;
      else this.#idle.delete(socket);
    }
  }

  #forget(socket: Duplex): void {
    const admitted = this.#open.get(socket);
    if (admitted === undefined) return;
    this.#open.delete(socket);
    count(this.#ofAddress, admitted.address, -1);
    if (admitted.isStream) {
      this.#streams -= 1;
      count(this.#streamsOfAddress, admitted.address, -1);
    }
    for (const unused of [this.#new, this.#silent, this.#idle]) unused.delete(socket);
  }
}

function count(counts: Map<string, number>, address: string, change: number): void {
  const now = (counts.get(address) ?? 0) + change;
  if (now > 0) counts.set(address, now);
  else counts.delete(address);
}

/** A limiter that allows any number of connections. */
export const noConnectionLimit: Pick<ConnectionLimiter, 'admit' | 'replace' | 'begin' | 'end' | 'countClosing'> = {
  countClosing: () => undefined,
  admit: () => undefined,
  replace: () => undefined,
  begin: () => undefined,
  end: () => undefined,
};
