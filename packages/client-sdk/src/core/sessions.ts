/** The sessions of a client, one to each node that it talks to, and which nodes it had better not talk to now. */
import type { Hello } from '@kv/wire';
import type { ClientPorts } from './ports.ts';
import { Session, type SessionHandlers } from './session.ts';

export interface SessionsHandlers extends Pick<SessionHandlers, 'heard'> {
  /** Throws when the node at this address is not a member of the cluster. */
  checkHello(theirs: Hello, address: string): void;
  /** Makes the hello that opens a session with the node at this address. */
  hello(address: string): Hello;
  /** A node could not be reached, or was lost: what is known of the cluster may be out of date. */
  lost(): void;
  /** Others are asked before this node from now on, because of the reason; or no more, for it answers. */
  avoided(address: string, reason: string | undefined): void;
}

/** How long a node that was lost is asked last: it may be back soon. */
const avoidLostForMs = 1000;
/** How long a node that is silent is asked last, unless it says something: each try at it costs a caller's patience. */
const avoidSilentForMs = 5000;

export class Sessions {
  readonly #ports: ClientPorts;
  readonly #handlers: SessionsHandlers;
  readonly #sessions = new Map<string, Session>();
  /** Those that are asked nothing new, and end once all is answered. */
  readonly #outdated = new Set<Session>();
  readonly #avoidUntil = new Map<string, number>();
  #heardAt = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(ports: ClientPorts, handlers: SessionsHandlers) {
    this.#ports = ports;
    this.#handlers = handlers;
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  /** When any node last said anything, in monotonic milliseconds. */
  get heardAt(): number {
    return this.#heardAt;
  }

  /** Undefined once the client was closed. */
  with(address: string): Session | undefined {
    if (this.#closed) return undefined;
    const known = this.#sessions.get(address);
    if (known?.isStuck === true) known.close('an answer is overdue');
    else if (known !== undefined) return known;
    const session = new Session(this.#ports, address, {
      hello: () => this.#handlers.hello(address),
      checkHello: (theirs) => {
        this.#handlers.checkHello(theirs, address);
        this.#answers(address);
      },
      heard: (header, clock) => {
        this.#answers(address);
        this.#heardAt = session.heardAt;
        this.#handlers.heard(header, clock);
      },
      outdated: () => {
        this.#sessions.delete(address);
        this.#outdated.add(session);
      },
      closed: (reason) => this.#lost(session, reason),
    });
    this.#sessions.set(address, session);
    return session;
  }

  /** An open session, if there is one. */
  anyOpen(): Session | undefined {
    return [...this.#sessions.values()].find((session) => session.isOpen && !session.isStuck);
  }

  /** The same addresses, those of nodes that were lost or silent lately behind the others. */
  bestFirst(addresses: readonly string[]): readonly string[] {
    if (this.#avoidUntil.size === 0) return addresses;
    const now = this.#ports.clock.monotonicMs();
    const isAvoided = (address: string): boolean => (this.#avoidUntil.get(address) ?? 0) > now;
    return [...addresses.filter((address) => !isAvoided(address)), ...addresses.filter(isAvoided)];
  }

  foundSilent(address: string): void {
    this.#avoid(address, avoidSilentForMs, 'it does not answer');
  }

  close(): void {
    this.#closed = true;
    for (const session of [...this.#sessions.values(), ...this.#outdated]) session.close();
  }

  #lost(session: Session, reason: string): void {
    if (this.#outdated.delete(session)) return;
    this.#sessions.delete(session.address);
    if (this.#closed) return;
    this.#avoid(session.address, avoidLostForMs, reason);
    this.#handlers.lost();
  }

  #avoid(address: string, forMs: number, reason: string): void {
    if (!this.#avoidUntil.has(address)) this.#handlers.avoided(address, reason);
    this.#avoidUntil.set(address, this.#ports.clock.monotonicMs() + forMs);
  }

  #answers(address: string): void {
    if (this.#avoidUntil.delete(address)) this.#handlers.avoided(address, undefined);
  }
}
