/** The `Transport` of a member: one outgoing link to each peer, made on first use. */
import type { Log, Transport } from '@kv/cluster-node';
import { systemClock } from '@kv/member-host';
import type { Hello } from '@kv/wire';
import type { DialedTls } from '../network/upgrade.ts';
import { PeerLink, type PeerLinkHandlers } from './peer-link.ts';

export interface PeerLinksDependencies {
  hello(): Uint8Array;
  /** @throws when the hello is not that of a member of this cluster */
  readonly checkHello: PeerLinkHandlers['checkHello'];
  /** Absent, or returns undefined, if the members speak plain HTTP. */
  readonly tls?: (member: string, address: string) => DialedTls | undefined;
  /** See {@link PeerLinkHandlers.refused}. */
  readonly refused?: PeerLinkHandlers['refused'];
  readonly linkLost: (member: string) => void;
  readonly log: Log;
  readonly nameOf: (id: string) => string;
}

export class PeerLinks implements Transport {
  readonly #dependencies: PeerLinksDependencies;
  readonly #now: () => number;
  readonly #links = new Map<string, PeerLink>();
  /** The IP address from which each member has last connected. A link may be made later. */
  readonly #sources = new Map<string, string | undefined>();
  /** Members whose outage is logged already. An outage is one line, however many frames it loses. */
  readonly #lostMembers = new Set<string>();
  #closed = false;

  /** @param now monotonic milliseconds */
  constructor(dependencies: PeerLinksDependencies, now: () => number = () => systemClock.monotonicMs()) {
    this.#dependencies = dependencies;
    this.#now = now;
  }

  send(to: string, address: string, frame: Uint8Array, isAsked = true, isReply = false): void {
    if (!this.#closed) this.#linkTo(to, address).send(frame, isAsked, isReply);
  }

  queuedBytes(to: string): number {
    return this.#links.get(to)?.queuedBytes ?? 0;
  }

  /** Call it when a frame arrives from `member`: that shows that the link to it works. */
  heard(member: string): void {
    this.#links.get(member)?.heard();
  }

  /** `member` has opened a connection to this node, from the IP address `source`. */
  connected(member: string, source?: string): void {
    this.#sources.set(member, source);
    this.#links.get(member)?.wake(source);
  }

  close(): void {
    this.#closed = true;
    for (const link of this.#links.values()) link.close();
  }

  #linkTo(to: string, address: string): PeerLink {
    const known = this.#links.get(to);
    if (known?.address === address) return known;
    known?.close();
    const handlers: PeerLinkHandlers = {
      hello: () => this.#dependencies.hello(),
      checkHello: (theirs, dialed) => this.#checkHello(to, dialed, theirs),
      tls: () => this.#dependencies.tls?.(to, address),
      refused: (code, epoch) => this.#dependencies.refused?.(code, epoch),
      made: () => this.#made(to),
      lost: (reason) => this.#lost(to, reason),
    };
    const link = new PeerLink(address, handlers, this.#now);
    link.wake(this.#sources.get(to));
    this.#links.set(to, link);
    return link;
  }

  #made(member: string): void {
    const { log, nameOf } = this.#dependencies;
    if (this.#lostMembers.delete(member)) log.info('link-made', { member: nameOf(member) });
  }

  #lost(member: string, reason: string): void {
    const { log, nameOf, linkLost } = this.#dependencies;
    if (!this.#lostMembers.has(member)) log.warn('link-lost', { member: nameOf(member), reason });
    this.#lostMembers.add(member);
    linkLost(member);
  }

  #checkHello(to: string, dialed: string | undefined, theirs: Hello): void {
    this.#dependencies.checkHello(theirs, dialed);
    if (theirs.role !== 'node' || theirs.nodeId !== to) {
      throw new Error(`expected node ${to}, got ${theirs.role} ${theirs.nodeId}`);
    }
  }
}
