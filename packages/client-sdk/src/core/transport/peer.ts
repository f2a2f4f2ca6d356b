/** Everything that a client knows about one address: its state, and its session. It replaces a link that has died silently. */
import type { ReplicaSpeed } from '@kv/quorum/internal';
import type { Hello } from '@kv/wire';
import type { ClientPorts, Timer } from './ports.ts';
import { type LossCause, type RequestKind, Session, type SessionHandlers } from './session.ts';

/**
 * - `new`: the address has neither greeted this client nor failed.
 * - `up`: it has answered since its last failure.
 * - `down`: it has greeted before, but its link was lost or it is unresponsive.
 * - `unreached`: it has failed and never greeted. Behind a tunnel, the addresses of all members are unreached.
 */
export type PeerState = 'new' | 'up' | 'down' | 'unreached';

/**
 * Whether the node should get more work.
 * - `ready`: there is no sign of trouble.
 * - `busy`: it has lately refused a request as `BUSY`, but it answers promptly.
 * - `behind`: it has lately been slow to answer even a ping.
 * - `failed`: it is down or unreached.
 */
export type PeerCondition = 'ready' | 'busy' | 'behind' | 'failed';

export interface PeerHandlers extends Pick<SessionHandlers, 'Speed' | 'Pages'> {
  /** Called when a frame has arrived in this session. */
  heard(session: Session, ...frame: Parameters<SessionHandlers['heard']>): void;
  /** Throws when the node at this address is not a member of the cluster. */
  checkHello(theirs: Hello, address: string): void;
  /** Makes the hello that opens a session with the node at this address. */
  hello(address: string): Hello;
  /** Called when a node was unreachable or lost, which suggests that the topology is stale. */
  lost(): void;
  /** Called with a reason when requests begin to avoid this node, and without a reason when the node answers again. */
  avoided(address: string, reason: string | undefined): void;
}

/** A lost node ranks last for this long, and is then dialled again. The time is short, because the node may be back soon. */
const avoidLostForMs = 1000;
/** A silent node ranks last for this long, unless it answers earlier. Then its link is checked again. */
const avoidSilentForMs = 5000;
/**
 * The first and the longest pause between dials to an address that was never reached. Longer pauses delay the use of a node that starts
 * late.
 */
const firstRedialMs = 250;
const maxRedialMs = 5000;
/** A node counts as overloaded for this long after it has refused a request as busy. */
export const overloadedForMs = 3000;
/** How long a node may take to answer a ping, in addition to the round trip. With a lower value, busy nodes get more needless links. */
const pingWithinMs = 250;
/**
 * The assumed minimum speed of a link, because a ping waits behind earlier requests. A slower link may be replaced although it works, but
 * not twice in a row.
 */
const bytesPerMs = 1000;

/** A silent link that is being checked. */
interface LinkCheck {
  readonly suspect: Session;
  /** The `heardAt` of the suspect session when the check began. */
  readonly heardAt: number;
  readonly timer: Timer;
  spare?: Session;
}

/** The state and the session of one address. All moments are in monotonic milliseconds. */
export class Peer {
  readonly address: string;
  state: PeerState = 'new';
  /** The session that gets new requests. A new session starts with no latency measurements, because the node may have restarted. */
  session: Session | undefined;
  /** True if the last node that answered at this address belongs to another cluster. */
  isForeign = false;
  /** When the node last refused a request as busy. */
  busyAt: number = Number.NEGATIVE_INFINITY;
  readonly #ports: ClientPorts;
  readonly #handlers: PeerHandlers;
  readonly #connected: Set<Peer>;
  /** The sessions whose token is no longer valid. They get no new requests, and close once all their requests are answered. */
  readonly #outdated = new Set<Session>();
  #check: LinkCheck | undefined;
  /**
   * The last session that replaced a silent one. It is not checked before its first answer, so a slow link is not replaced twice in a row.
   */
  #replacement: Session | undefined;
  /** While the peer is down or unreached: when to probe it next. */
  #probeAt = 0;
  #redialMs = firstRedialMs;
  #isClosed = false;

  /** @param connected a set that contains this peer while it has a session */
  constructor(ports: ClientPorts, address: string, handlers: PeerHandlers, connected: Set<Peer>) {
    this.address = address;
    this.#ports = ports;
    this.#handlers = handlers;
    this.#connected = connected;
  }

  get hasFailed(): boolean {
    return this.state === 'down' || this.state === 'unreached';
  }

  get isOpen(): boolean {
    return this.session?.isOpen === true;
  }

  get hasLinks(): boolean {
    return this.session !== undefined || this.#outdated.size > 0 || this.#check !== undefined;
  }

  get condition(): PeerCondition {
    if (this.hasFailed) return 'failed';
    const now = this.#now();
    if (this.session?.wasBehindSince(now - overloadedForMs) === true) return 'behind';
    return now - this.busyAt < overloadedForMs ? 'busy' : 'ready';
  }

  /** Returns the measured speed for this kind of request. Undefined for a node that has failed, or has no session. */
  speedAt(kind: RequestKind): ReplicaSpeed | undefined {
    return this.hasFailed ? undefined : this.session?.speedAt(kind);
  }

  /** Returns the session, and dials if needed. Undefined once the client is closed. */
  connect(greetWithinMs?: number): Session | undefined {
    if (this.#isClosed) return undefined;
    if (this.session?.isStuck === true) this.session.close('an answer is overdue');
    if (this.session === undefined) this.#use(this.#dial(greetWithinMs));
    return this.session;
  }

  /**
   * False while requests must avoid a node that is down. After a pause this dials the node or checks its link, so that no request has to
   * wait to learn that it is still gone.
   */
  probe(): boolean {
    if (this.state !== 'down') return true;
    if (this.#now() < this.#probeAt) return false;
    if (this.session?.isOpen === true && !this.session.owesPing) return true;
    this.#failedSilently();
    this.connect();
    this.checkLink();
    return false;
  }

  /** Dials an address that has never greeted, with pauses that double. */
  redial(): void {
    if (this.state === 'unreached') {
      if (this.#now() < this.#probeAt) return;
      this.#redialMs = Math.min(maxRedialMs, 2 * this.#redialMs);
      this.#probeAt = this.#now() + this.#redialMs;
    }
    this.connect();
  }

  foundSilent(): void {
    this.#failedSilently();
    this.checkLink();
  }

  /**
   * Finds out whether a silent link is dead, as after a NAT has dropped it. A node with a slow request still answers a
   * ping, and a paused node does not greet a new link either. So the link is dead if the ping gets no answer but a new
   * link gets its hello.
   * @param isAlone true if another node has answered in its place. It then counts as unresponsive if it ignores the ping
   */
  checkLink(isAlone = false): void {
    const suspect = this.session;
    if (suspect?.isOpen !== true || this.#check !== undefined) return;
    const { heardAt, distanceMs, quickestMs, sentBytes } = suspect;
    if (suspect === this.#replacement && !Number.isFinite(quickestMs)) return;
    suspect.ping();
    const timer = this.#ports.timers.set(pingWithinMs + 2 * distanceMs + sentBytes / bytesPerMs, () => {
      if (!this.#isStillSilent(check)) return void (this.#check = undefined);
      if (isAlone) this.#failedSilently();
      check.spare = this.#dial();
    });
    const check: LinkCheck = { suspect, heardAt, timer };
    this.#check = check;
  }

  /** Stops dialling. Call it for all peers before {@link close}, because the requests of a closed session go to other peers. */
  retire(): void {
    this.#isClosed = true;
    this.#check?.timer.cancel();
    this.#check?.spare?.close();
  }

  close(): void {
    for (const session of [this.session, ...this.#outdated]) session?.close();
  }

  #use(session: Session | undefined): void {
    this.session = session;
    if (session === undefined) this.#connected.delete(this);
    else this.#connected.add(this);
  }

  #dial(greetWithinMs?: number): Session {
    const { address } = this;
    const handlers: SessionHandlers = {
      hello: () => this.#handlers.hello(address),
      Speed: this.#handlers.Speed,
      Pages: this.#handlers.Pages,
      checkHello: (theirs) => {
        this.#handlers.checkHello(theirs, address);
        this.#greeted(session);
      },
      heard: (header, clock) => {
        this.#answered();
        this.#handlers.heard(session, header, clock);
      },
      outdated: () => {
        this.#use(undefined);
        this.#outdated.add(session);
      },
      closed: (reason, cause) => this.#lost(session, reason, cause),
    };
    const session: Session = new Session(this.#ports, address, handlers, greetWithinMs);
    return session;
  }

  #isStillSilent({ suspect, heardAt }: LinkCheck): boolean {
    return this.session === suspect && suspect.heardAt === heardAt;
  }

  #greeted(session: Session): void {
    const check = this.#check?.spare === session ? this.#check : undefined;
    if (check !== undefined) {
      if (!this.#isStillSilent(check)) return session.close();
      this.#check = undefined;
      this.session = this.#replacement = session;
    }
    this.isForeign = false;
    this.#answered();
    check?.suspect.close('the connection was dead', 'replaced');
  }

  #answered(): void {
    const { hasFailed } = this;
    this.state = 'up';
    if (hasFailed) this.#handlers.avoided(this.address, undefined);
  }

  #lost(session: Session, reason: string, cause: LossCause | undefined): void {
    const check = this.#check;
    if (check?.spare === session) {
      this.#check = undefined;
      // Another cluster now answers here, so close the suspect link too. The old node may have received its requests, so do not pass on the
      // cause `other-cluster`, which would mark them as not applied.
      if (cause === 'other-cluster') check.suspect.close(reason);
      return;
    }
    if (this.#outdated.delete(session) || cause === 'replaced') return;
    this.#use(undefined);
    if (this.#isClosed) return;
    this.isForeign = cause === 'other-cluster';
    this.#failed(avoidLostForMs, reason);
    this.#handlers.lost();
  }

  #failedSilently(): void {
    this.#failed(avoidSilentForMs, 'it does not answer');
  }

  #failed(avoidForMs: number, reason: string): void {
    const { state, hasFailed } = this;
    if (state === 'unreached') return;
    this.state = state === 'new' ? 'unreached' : 'down';
    this.#probeAt = this.#now() + (state === 'new' ? firstRedialMs : avoidForMs);
    if (!hasFailed) this.#handlers.avoided(this.address, reason);
  }

  #now(): number {
    return this.#ports.clock.monotonicMs();
  }
}
