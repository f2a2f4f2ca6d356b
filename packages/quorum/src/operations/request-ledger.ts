/** Records each server's reply to one request, and builds the receipt from them. */
import { sameVersion } from '../versions/version.ts';
import { noRepairs, type Receipt, type Repairs, type ReplicaAnswer } from './receipt.ts';
import type { ReplicaPlan } from './replica-plan.ts';

/** The role in which a server is asked: as an owner, or as a fallback. */
export type Part = Pick<ReplicaAnswer, 'replica' | 'role' | 'hintFor'>;

/** `refused`: the server did not carry out the request, and never will. `unreachable`: the server may have carried it out. */
export type Failure = 'refused' | 'unreachable';

export class RequestLedger {
  readonly #plan: ReplicaPlan;
  readonly #startedAt: number;
  /** One answer for each owner, in the order of the plan, then one for each fallback, in the order in which they were asked. */
  readonly #answers: (ReplicaAnswer | undefined)[];

  constructor(plan: ReplicaPlan, startedAt: number) {
    const { replicas, down = [] } = plan;
    this.#plan = plan;
    this.#startedAt = startedAt;
    this.#answers = replicas.map((replica) =>
      down.includes(replica) ? { replica, role: 'primary', answer: 'down' } : undefined,
    );
  }

  /** True if the plan lists this server as an owner of the key. */
  isOwner(replica: string): boolean {
    return this.#plan.replicas.includes(replica);
  }

  asked(part: Part): void {
    const index = this.#indexOf(part);
    if (index < 0 || isAsked(this.#answers[index])) return;
    const { replica, role, hintFor } = part;
    const answer = 'pending';
    this.#answers[index] = hintFor === undefined ? { replica, role, answer } : { replica, role, hintFor, answer };
  }

  hasAsked(part: Part): boolean {
    return isAsked(this.answerOf(part));
  }

  answerOf(part: Part): ReplicaAnswer | undefined {
    return this.#answers[this.#indexOf(part)];
  }

  /** Replaces the server's earlier reply. A repeated reply keeps the first latency. */
  answered(
    part: Part,
    { answer, version, reason }: Pick<ReplicaAnswer, 'answer' | 'version' | 'reason'>,
    now: number,
  ): void {
    const index = this.#indexOf(part);
    const known = this.#answers[index];
    if (index < 0 || (known?.answer === answer && sameVersion(known.version, version))) return;
    const { replica, role, hintFor } = part;
    const latencyMs = Math.max(0, now - this.#startedAt);
    const next: { -readonly [Name in keyof ReplicaAnswer]: ReplicaAnswer[Name] } = { replica, role, answer, latencyMs };
    if (hintFor !== undefined) next.hintFor = hintFor;
    if (version !== undefined) next.version = version;
    if (reason !== undefined) next.reason = reason;
    this.#answers[index] = next;
  }

  /** True if every server that was asked refused, so that nothing was stored. */
  everyoneRefused(): boolean {
    return this.#answers.every((its) => its === undefined || its.answer === 'refused' || its.answer === 'down');
  }

  /** True if some server that was asked has not replied yet. */
  hasPending(): boolean {
    return this.#answers.some((its) => its?.answer === 'pending');
  }

  receipt({ mode, got }: Pick<Receipt, 'mode' | 'got'>, repairs: Repairs = noRepairs): Receipt {
    const { epoch, needed } = this.#plan;
    return { mode, epoch, needed, got, replicas: this.#answers.filter((its) => its !== undefined), repairs };
  }

  /**
   * Returns the index in `#answers`, or -1 for an owner that is not in the plan. The role matters, because a coordinator may
   * own the key and also keep a hint.
   */
  #indexOf({ replica, role, hintFor }: Part): number {
    const { replicas } = this.#plan;
    if (role === 'primary') return replicas.indexOf(replica);
    let index = replicas.length;
    for (; index < this.#answers.length; index += 1) {
      const its = this.#answers[index];
      if (its?.replica === replica && its.hintFor === hintFor) break;
    }
    return index;
  }
}

function isAsked(known: ReplicaAnswer | undefined): boolean {
  return known !== undefined && known.answer !== 'down';
}

export function primary(replica: string): Part {
  return { replica, role: 'primary' };
}

export function fallback(replica: string, hintFor?: string): Part {
  return hintFor === undefined ? { replica, role: 'fallback' } : { replica, role: 'fallback', hintFor };
}
