/** Admits each command of a Redis connection: reserves the command's memory, and checks the caller's rights. */
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { type BudgetShare, type Caller, type ClientBudget, RequestError } from '@kv/cluster-node';
import { type Budget, type Demand, type Guard, ReplyError, type Reservation, type Right, type Store } from '@kv/resp';
import { Problem } from '../../base/problem-details.ts';
import { budgetOwnerOf } from '../../security/budget-owner.ts';
import type { Gate } from '../../security/gate.ts';
import { ConnectionMemory, type Overflow } from './connection-memory.ts';
import { keyspaceOf, type RedisMember } from './keyspace-store.ts';
import { asReplyError } from './refusals.ts';

/** The commands of a connection may use this much without charging the budget, so that many clients can read one hot key at once. */
const freeBytes = 128 * 1024;
/** A command that reads and replaces one value needs no more than this. */
const largeCommandBytes = 2 * 1024 * 1024;

export class ConnectionHost implements Guard, Budget {
  readonly #member: RedisMember;
  readonly #socket: Socket;
  readonly #gate: Pick<Gate, 'callerOf'> | undefined;
  /** The holder of the connection's certificate, if the cluster accepts it. */
  readonly #holder: Caller | undefined;
  readonly #memory: ConnectionMemory;
  readonly #maxReplyBytes: number;
  #caller: Caller | undefined;
  #budget: ClientBudget;
  #bufferBytes = 0;
  /** The bytes that all running commands have added to their reservations. */
  #commandBytes = 0;

  /** @param gate undefined if the node has no certificate: then everybody may do everything */
  constructor(member: RedisMember, socket: Socket, gate: Pick<Gate, 'callerOf'> | undefined, overflow: Overflow) {
    this.#member = member;
    this.#socket = socket;
    this.#gate = gate;
    this.#holder = this.#certificateHolder();
    this.#caller = this.#holder;
    this.#budget = this.#newBudget();
    this.#memory = new ConnectionMemory(this.#budget, member.entrance.admission.limits.perClient, overflow);
    this.#maxReplyBytes = overflow.maxBytes;
  }

  get tenant(): Budget['tenant'] {
    return this.#budget.tenant;
  }

  get caller(): Caller | undefined {
    return this.#caller;
  }

  get isAuthenticated(): boolean {
    return this.#gate === undefined || this.#caller !== undefined;
  }

  authenticate(token: string): void {
    try {
      this.#become(this.#gate?.callerOf({ headers: { authorization: token }, socket: this.#socket }));
    } catch (error) {
      if (!(error instanceof Problem) || error.code === 'NOT_READY') throw asReplyError(error);
      const message = 'the password must be a valid token of this cluster; one begins with kv_';
      throw new ReplyError(message, 'WRONGPASS', { cause: error });
    }
  }

  reset(): void {
    this.#become(this.#holder);
  }

  check(store: Store, right: Right, key: Uint8Array): void {
    const operation = right === 'scan' ? { type: right, prefix: key, values: false } : { type: right, key };
    try {
      this.#member.entrance.authorize(this.#caller, keyspaceOf(store), operation);
    } catch (error) {
      throw asReplyError(error);
    }
  }

  verify(): void {
    try {
      if (this.#caller !== undefined) this.#member.access.check(this.#caller, { power: 'any' });
    } catch (error) {
      throw asReplyError(error);
    }
  }

  /** True if the caller may write some key of the database. */
  mayCreate(store: Store): boolean {
    const caller = this.#caller;
    if (caller === undefined || 'certificate' in caller) return this.isAuthenticated;
    const { admin = false, grants = [] } = this.#member.access.find(caller.token) ?? {};
    const name = keyspaceOf(store);
    return (
      admin || grants.some(({ keyspace, verbs }) => (keyspace === '' || keyspace === name) && verbs.includes('put'))
    );
  }

  reserve(store: Store, { kind, bytes, keys }: Demand): Reservation {
    const { entrance } = this.#member;
    let share: BudgetShare | undefined;
    try {
      share = entrance.admit(this.#budget, kind, keyspaceOf(store), bytes);
      entrance.admission.moreReads(share, keys - 1);
    } catch (error) {
      share?.giveBack();
      throw asReplyError(error);
    }
    return this.#reservationOf(share);
  }

  hold(bytes: number): boolean {
    const more = bytes - this.#bufferBytes;
    this.#bufferBytes = bytes;
    return this.#memory.add(more);
  }

  #reservationOf(admitted: BudgetShare): Reservation {
    let addedBytes = 0;
    const grow = (more: number): void => {
      if (addedBytes + more > this.#maxReplyBytes) throw asReplyError(tooLarge(this.#maxReplyBytes));
      const charge = this.#chargeFor(more);
      // Large replies leave garbage of several times their size, so a pipeline of them may fill only half of the limit.
      const otherBytes = this.#bufferBytes + this.#commandBytes - addedBytes;
      const isPipelineFull = addedBytes + more > largeCommandBytes && otherBytes > this.#maxReplyBytes / 2;
      if (isPipelineFull || (charge > 0 && !this.#memory.tryAdd(charge)))
        throw asReplyError(this.#member.entrance.admission.refuse());
      addedBytes += more;
      this.#commandBytes += more;
    };
    const shrink = (bytes: number): void => {
      addedBytes -= bytes;
      this.#memory.add(this.#chargeFor(-bytes));
      this.#commandBytes -= bytes;
    };
    const release = (): void => {
      admitted.giveBack();
      if (addedBytes > 0) shrink(addedBytes);
    };
    return { tenant: admitted.tenant, grow, shrink, release };
  }

  /** Returns the part of a change of `#commandBytes` that lies above `freeBytes`. */
  #chargeFor(change: number): number {
    return Math.max(freeBytes, this.#commandBytes + change) - Math.max(freeBytes, this.#commandBytes);
  }

  #become(caller: Caller | undefined): void {
    this.#caller = caller;
    this.#budget = this.#newBudget();
    this.#memory.moveTo(this.#budget);
  }

  #newBudget(): ClientBudget {
    return this.#member.entrance.admission.client(budgetOwnerOf(this.#caller, this.#socket.remoteAddress));
  }

  #certificateHolder(): Caller | undefined {
    const socket = this.#socket as TLSSocket;
    if (this.#gate === undefined || socket.getPeerCertificate().raw === undefined) return undefined;
    try {
      return this.#gate.callerOf({ headers: {}, socket });
    } catch (error) {
      // The gate has logged the reason. The client may still send a token.
      if (error instanceof Problem) return undefined;
      throw error;
    }
  }
}

function tooLarge(maxBytes: number): RequestError {
  const limit = `the memory of this node allows replies of up to ${maxBytes} bytes`;
  return new RequestError('ANSWER_TOO_LARGE', `${limit}; nothing was changed: ask for fewer keys at a time`);
}
