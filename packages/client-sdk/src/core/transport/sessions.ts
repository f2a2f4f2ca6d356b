/** Keeps one session to each node that the client uses. It ranks the nodes, and replaces links that died silently. */
import type { ReplicaSpeed } from '@kv/quorum/internal';
import type { Hello } from '@kv/wire';
import { KvError } from '../values/errors.ts';
import type { ClientPorts, Timer } from './ports.ts';
import { Reachability } from './reachability.ts';
import { type LossCause, type RequestKind, Session, type SessionHandlers } from './session.ts';

/** A node counts as overloaded for this long after it has refused a request as busy. */
const overloadedForMs = 3000;

/** True if a request was lately refused as busy. Pass a session to ask about its node, or the queue for any node. */
export function isOverloaded(nodes: Pick<Session, 'busyAt'> | undefined, now: number): boolean {
  return nodes !== undefined && now - nodes.busyAt < overloadedForMs;
}

export interface SessionsHandlers extends Pick<SessionHandlers, 'understoodWith'> {
  /** A frame has arrived from the node at this address. */
  heard(address: string, ...frame: Parameters<SessionHandlers['heard']>): void;
  /** Throws when the node at this address is not a member of the cluster. */
  checkHello(theirs: Hello, address: string): void;
  /** Makes the hello that opens a session with the node at this address. */
  hello(address: string): Hello;
  /** A node was unreachable or lost, so the topology may be stale. */
  lost(): void;
  /** Requests avoid this node from now on, for this reason. Without a reason, the node answers again. */
  avoided(address: string, reason: string | undefined): void;
}

/** How long a node may take to answer a ping, beside the round trip. Lower: busy nodes get more needless links. */
const pingWithinMs = 250;
/** A ping waits behind the requests before it. A link that is slower than this may be replaced though it works, but not twice in a row. */
const bytesPerMs = 1000;

/** An overloaded node answers sooner than this, at least with a refusal or to a ping. */
const outageAfterMs = 2000;

/** A silent link that is being checked. */
interface LinkCheck {
  readonly suspect: Session;
  /** The `heardAt` of the suspect when the check began. */
  readonly heardAt: number;
  readonly timer: Timer;
  spare?: Session;
}

export class Sessions {
  readonly #ports: ClientPorts;
  readonly #handlers: SessionsHandlers;
  readonly #reachability: Reachability;
  readonly #sessions = new Map<string, Session>();
  /** Sessions with an invalid token. They get no new requests, and close once all are answered. */
  readonly #outdated = new Set<Session>();
  readonly #checks = new Map<string, LinkCheck>();
  /** Sessions that took the place of a silent one. */
  readonly #replacements = new WeakSet<Session>();
  #heardAt = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(ports: ClientPorts, handlers: SessionsHandlers) {
    this.#ports = ports;
    this.#handlers = handlers;
    this.#reachability = new Reachability(ports.clock, (address, reason) => handlers.avoided(address, reason));
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  /** The time of the last answer from any node, in monotonic milliseconds. */
  get heardAt(): number {
    return this.#heardAt;
  }

  /** Returns the session to this address, and dials if needed. Undefined once the client is closed. */
  with(address: string, greetWithinMs?: number): Session | undefined {
    if (this.#closed) return undefined;
    const known = this.#sessions.get(address);
    if (known?.isStuck === true) known.close('an answer is overdue');
    else if (known !== undefined) return known;
    const session = this.#dial(address, greetWithinMs);
    this.#sessions.set(address, session);
    return session;
  }

  /** An open session, if there is one. */
  anyOpen(): Session | undefined {
    return [...this.#sessions.values()].find((session) => session.isOpen && !session.isStuck);
  }

  /** If no node answers, returns the error for a request that could not be sent. */
  outage(): KvError | undefined {
    const isConnected = this.anyOpen() !== undefined;
    if (isConnected && this.#ports.clock.monotonicMs() - this.#heardAt < outageAfterMs) return undefined;
    return new KvError(isConnected ? 'TIMEOUT' : 'UNREACHABLE', 'no node answered, so the request was not sent');
  }

  /** True if every connected node has this feature. */
  allHave(feature: number): boolean {
    return ![...this.#sessions.values()].some((session) => session.lacks(feature));
  }

  isOpen(address: string): boolean {
    return this.#sessions.get(address)?.isOpen === true;
  }

  /** Undefined for a node that has failed, or has no session. */
  speedOf(address: string, kind: RequestKind): ReplicaSpeed | undefined {
    return this.#reachability.hasFailed(address) ? undefined : this.#sessions.get(address)?.speedAt(kind);
  }

  /** As {@link Reachability.isUnreached}. */
  isUnreached(address: string): boolean {
    return this.#reachability.isUnreached(address);
  }

  /**
   * The same addresses, those of lost or silent nodes behind the others. Unreached addresses come last. Both are probed
   * here, so that no request has to wait to learn that a node is still gone.
   */
  bestFirst(addresses: readonly string[]): readonly string[] {
    const reachability = this.#reachability;
    if (reachability.isAllWell) return addresses;
    const [ready, avoided, unreached]: [string[], string[], string[]] = [[], [], []];
    for (const address of addresses) {
      if (reachability.isUnreached(address)) unreached.push(address);
      else if (reachability.isAvoided(address)) avoided.push(address);
      else if (this.#mayBeBack(address)) ready.push(address);
      else {
        avoided.push(address);
        this.#probe(address);
      }
    }
    const isCutOff = !addresses.some((address) => this.isOpen(address));
    for (const address of unreached) if (isCutOff || reachability.takeRedial(address)) this.with(address);
    return [...ready, ...avoided, ...unreached];
  }

  /** True if no session to these addresses is open, and there is reason to think that none will be soon. */
  areOutOfReach(addresses: readonly string[]): boolean {
    const reachability = this.#reachability;
    if (reachability.isAllWell || addresses.some((address) => this.isOpen(address))) return false;
    return addresses.some((each) => this.isUnreached(each)) || addresses.every((each) => reachability.hasFailed(each));
  }

  /** The seed at which another cluster answers, if all these addresses have failed too, and no session is open. */
  foreignSeed(seeds: readonly string[], tried: () => readonly string[]): string | undefined {
    const reachability = this.#reachability;
    const foreign = seeds.find((seed) => reachability.isForeign(seed));
    if (foreign === undefined || this.anyOpen() !== undefined) return undefined;
    return tried().every((address) => reachability.hasFailed(address)) ? foreign : undefined;
  }

  /** True if the node has failed, or is overloaded. */
  isUnfit(address: string): boolean {
    return (
      this.#reachability.hasFailed(address) ||
      isOverloaded(this.#sessions.get(address), this.#ports.clock.monotonicMs())
    );
  }

  /** True if the node has failed, or has lately left even a ping waiting. */
  isBehind(address: string): boolean {
    const since = this.#ports.clock.monotonicMs() - overloadedForMs;
    return this.#reachability.hasFailed(address) || this.#sessions.get(address)?.wasBehindSince(since) === true;
  }

  foundSilent(address: string): void {
    this.#reachability.silent(address);
    this.checkLink(address);
  }

  /**
   * Finds out whether a silent link is dead, as after a NAT has dropped it. A node with a slow request still answers a
   * ping, and a paused node does not greet a new link either. So the link is dead if the ping gets no answer but a new
   * link gets its hello.
   * @param isAlone true if another node has answered in its place. It then counts as unresponsive if it ignores the ping
   */
  checkLink(address: string, isAlone = false): void {
    const suspect = this.#sessions.get(address);
    if (suspect?.isOpen !== true || this.#checks.has(address)) return;
    const { heardAt, quickestMs, sentBytes } = suspect;
    const hasAnswered = Number.isFinite(quickestMs);
    if (!hasAnswered && this.#replacements.has(suspect)) return;
    suspect.ping();
    const waitMs = pingWithinMs + (hasAnswered ? 2 * quickestMs : 0) + sentBytes / bytesPerMs;
    const timer = this.#ports.timers.set(waitMs, () => {
      if (!this.#isStillSilent(check)) return void this.#checks.delete(address);
      if (isAlone) this.#reachability.silent(address);
      check.spare = this.#dial(address);
    });
    const check: LinkCheck = { suspect, heardAt, timer };
    this.#checks.set(address, check);
  }

  close(): void {
    this.#closed = true;
    for (const { timer, spare } of [...this.#checks.values()]) {
      timer.cancel();
      spare?.close();
    }
    for (const session of [...this.#sessions.values(), ...this.#outdated]) session.close();
  }

  /** False for a node that has failed, and has answered neither a hello nor a ping since. */
  #mayBeBack(address: string): boolean {
    if (!this.#reachability.hasFailed(address)) return true;
    const session = this.#sessions.get(address);
    return session?.isOpen === true && !session.owesPing;
  }

  /** Dials the node or checks its link, and avoids it meanwhile. */
  #probe(address: string): void {
    this.#reachability.silent(address);
    this.with(address);
    this.checkLink(address);
  }

  #dial(address: string, greetWithinMs?: number): Session {
    const handlers: SessionHandlers = {
      hello: () => this.#handlers.hello(address),
      understoodWith: this.#handlers.understoodWith,
      checkHello: (theirs) => {
        this.#handlers.checkHello(theirs, address);
        this.#greeted(session);
      },
      heard: (header, clock) => {
        this.#reachability.answered(address);
        this.#heardAt = session.heardAt;
        this.#handlers.heard(address, header, clock);
      },
      outdated: () => {
        this.#sessions.delete(address);
        this.#outdated.add(session);
      },
      closed: (reason, cause) => this.#lost(session, reason, cause),
    };
    const session: Session = new Session(this.#ports, address, handlers, greetWithinMs);
    return session;
  }

  #isStillSilent({ suspect, heardAt }: LinkCheck): boolean {
    return this.#sessions.get(suspect.address) === suspect && suspect.heardAt === heardAt;
  }

  #greeted(session: Session): void {
    const { address } = session;
    const check = this.#checks.get(address);
    if (check?.spare !== session) return this.#reachability.greeted(address);
    if (!this.#isStillSilent(check)) return session.close();
    this.#checks.delete(address);
    this.#sessions.set(address, session);
    this.#replacements.add(session);
    this.#reachability.greeted(address);
    check.suspect.close('it was dead', 'replaced');
  }

  #lost(session: Session, reason: string, cause: LossCause | undefined): void {
    const { address } = session;
    const check = this.#checks.get(address);
    if (check?.spare === session) {
      this.#checks.delete(address);
      // The node of the suspect is gone. But it may have got the requests on that link, so they do not learn this cause.
      if (cause === 'other-cluster') check.suspect.close(reason);
      return;
    }
    if (this.#outdated.delete(session) || cause === 'replaced') return;
    this.#sessions.delete(address);
    if (this.#closed) return;
    this.#reachability.lost(address, reason, cause === 'other-cluster');
    this.#handlers.lost();
  }
}
