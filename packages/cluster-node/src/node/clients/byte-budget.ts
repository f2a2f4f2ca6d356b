/**
 * Limits the bytes that requests in progress hold. Each request takes a share, and gives it back when its answer has
 * left. If there is no room for its share, the request is refused before any work starts.
 *
 * No client can take everything: an owner holds at most twice as much as it leaves free, and each of its connections at
 * most twice as much as it leaves to the owner's other connections. So others find room even if an owner never gives
 * anything back. One request alone always fits, so that a small budget refuses no valid request for ever. Each
 * caller must therefore bound its share: by the fixed limits of its request, or by `perClient` if it has none.
 */
import type { Tenant } from '@kv/wire/internal';

export interface ByteBudgetLimits {
  /** The limit for all clients together, in bytes. */
  readonly total: number;
  /** The limit for one connection, in bytes. */
  readonly perClient: number;
}

/**
 * An owner may hold at most this many times the bytes that stay free. Higher: a single owner can hold more. Lower: more
 * is left for others when several owners release nothing.
 */
const timesLeft = 2;

export class ByteBudget {
  readonly limits: ByteBudgetLimits;
  /** Bytes that all requests hold now. Only {@link add} changes this number. */
  held = 0;
  /** The bytes of each owner that holds any. */
  readonly #heldBy = new Map<unknown, number>();

  constructor(limits: ByteBudgetLimits) {
    this.limits = limits;
  }

  /**
   * Returns the budget of a new connection. It needs no cleanup once all its shares are back.
   * @param owner groups connections, such as the id of an access token. Default: the connection is its own owner
   */
  client(owner?: string): ClientBudget {
    return new ClientBudget(this, owner);
  }

  hasRoom(bytes: number): boolean {
    return this.held === 0 || this.held + bytes <= this.limits.total;
  }

  /** Returns the bytes that all connections of this owner hold. */
  heldBy(owner: unknown): number {
    return this.#heldBy.get(owner) ?? 0;
  }

  /** Only {@link ClientBudget} may call this, so that both counts agree. */
  add(bytes: number, owner?: unknown): void {
    this.held += bytes;
    const held = this.heldBy(owner) + bytes;
    if (held === 0) this.#heldBy.delete(owner);
    else this.#heldBy.set(owner, held);
  }
}

export class ClientBudget {
  /** Bytes that the requests of this connection hold now. Only {@link add} changes this number. */
  held = 0;
  /** Identifies the connection at the replicas. Only client connections have a tenant. */
  readonly tenant: Tenant | undefined;
  /** The connection's part of the budget for watches. `Admission` creates it for the first watch. */
  watches: ClientBudget | undefined;
  readonly #whole: ByteBudget;
  readonly #owner: unknown;

  constructor(whole: ByteBudget, owner?: string, tenant?: Tenant) {
    this.tenant = tenant;
    this.#whole = whole;
    this.#owner = owner ?? this;
  }

  /** Returns a budget for the same owner within another total budget. */
  twinIn(whole: ByteBudget): ClientBudget {
    return new ClientBudget(whole, typeof this.#owner === 'string' ? this.#owner : undefined);
  }

  /** Returns undefined if there is no room. */
  take(bytes: number): BudgetShare | undefined {
    return this.hasRoom(bytes) ? new BudgetShare(this, bytes) : undefined;
  }

  hasRoom(bytes: number): boolean {
    const fits = this.held === 0 || this.held + bytes <= this.#whole.limits.perClient;
    return fits && this.#whole.hasRoom(bytes) && this.#leavesEnough(bytes);
  }

  #leavesEnough(bytes: number): boolean {
    const { held, limits } = this.#whole;
    const free = limits.total - held - bytes;
    const leftToOwner = timesLeft * free - this.#whole.heldBy(this.#owner) - bytes;
    return held === 0 || this.held + bytes <= timesLeft * leftToOwner;
  }

  /** True if the whole budget holds no other bytes than these. */
  isAllThatIsHeld(bytes: number): boolean {
    return this.#whole.held === bytes;
  }

  /** Only {@link BudgetShare} may call this. */
  add(bytes: number): void {
    this.held += bytes;
    this.#whole.add(bytes, this.#owner);
  }
}

/** The part of the budget that one request holds. */
export class BudgetShare {
  readonly #client: ClientBudget;
  #bytes = 0;
  #isBack = false;

  constructor(client: ClientBudget, bytes: number) {
    this.#client = client;
    this.#set(bytes);
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Pass it with the request, so that its reads take turns with those of other clients. */
  get tenant(): Tenant | undefined {
    return this.#client.tenant;
  }

  /** Returns false, and changes nothing, if the share would grow and there is no room. */
  resize(bytes: number): boolean {
    const more = bytes - this.#bytes;
    if (more > 0 && !this.#client.isAllThatIsHeld(this.#bytes) && !this.#client.hasRoom(more)) return false;
    this.force(bytes);
    return true;
  }

  /** Resizes even if there is no room, for an answer that must be sent. */
  force(bytes: number): void {
    if (!this.#isBack) this.#set(bytes);
  }

  /** Moves that many of its bytes into a new share. */
  split(bytes: number): BudgetShare {
    const part = new BudgetShare(this.#client, 0);
    this.#bytes -= bytes;
    part.#bytes = bytes;
    return part;
  }

  /** Releases the share. Further calls do nothing. */
  giveBack(): void {
    this.#set(0);
    this.#isBack = true;
  }

  #set(bytes: number): void {
    if (bytes !== this.#bytes) this.#client.add(bytes - this.#bytes);
    this.#bytes = bytes;
  }
}
