/** Takes each command of a connection through the entrance: its memory is reserved, and its rights are checked. */
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { BudgetShare, type Caller, type ClientBudget } from '@kv/cluster-node';
import { type Budget, type Demand, type Guard, ReplyError, type Reservation, type Right, type Store } from '@kv/resp';
import { Problem } from '../../base/problem-details.ts';
import { budgetOwnerOf } from '../../security/budget-owner.ts';
import type { Gate } from '../../security/gate.ts';
import type { KeyspaceStore, RedisMember } from './keyspace-store.ts';
import { asReplyError } from './refusals.ts';

export class ConnectionHost implements Guard, Budget {
  readonly #member: RedisMember;
  readonly #socket: Socket;
  readonly #gate: Pick<Gate, 'callerOf'> | undefined;
  /** The holder of the connection's certificate, if the cluster accepts it. */
  readonly #holder: Caller | undefined;
  #caller: Caller | undefined;
  #budget!: ClientBudget;
  #buffers: BudgetShare | undefined;

  /** @param gate undefined if the node has no certificate: then everybody may do everything */
  constructor(member: RedisMember, socket: Socket, gate: Pick<Gate, 'callerOf'> | undefined) {
    this.#member = member;
    this.#socket = socket;
    this.#gate = gate;
    this.#holder = this.#certificateHolder();
    this.reset();
  }

  get tenant(): Budget['tenant'] {
    return this.#budget.tenant;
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
    const admitted = share;
    const grow = (more: number): void => {
      try {
        entrance.admission.grow(admitted, more);
      } catch (error) {
        throw asReplyError(error);
      }
    };
    return { tenant: admitted.tenant, grow, release: () => admitted.giveBack() };
  }

  hold(bytes: number): boolean {
    this.#buffers ??= new BudgetShare(this.#budget, 0);
    if (this.#buffers.resize(bytes)) return true;
    this.#buffers.force(bytes);
    return false;
  }

  #become(caller: Caller | undefined): void {
    this.#caller = caller;
    this.#budget = this.#member.entrance.admission.client(budgetOwnerOf(caller, this.#socket.remoteAddress));
    // The session reports its buffers again, to the new budget.
    this.#buffers?.giveBack();
    this.#buffers = undefined;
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

const keyspaceOf = (store: Store): string => (store as KeyspaceStore).keyspace;
