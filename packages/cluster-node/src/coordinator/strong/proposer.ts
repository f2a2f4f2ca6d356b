/**
 * Makes one operation on the register of a key: a change, a step of an atomic change, or the claim of a turn. The
 * operation waits for the key's turn (key-turns.ts), joins a round (proposal-queue.ts), and is repeated for as long as
 * an intent blocks it.
 *
 * If no majority confirms it, the outcome is `unavailable` only if it certainly had no effect, and `unknown` otherwise.
 */
import type { Change, Receipt } from '@kv/quorum';
import type { Intent, RegisterValue } from '@kv/wire';
import type { Priority, ProposalFailure, Retry, StrongDependencies, Withdraw } from './dependencies.ts';
import { KeyTurns } from './key-turns.ts';
import { emptyReceipt, type Proposal, type ProposalQueue } from './proposal-queue.ts';

interface Outcome {
  readonly outcome: string;
}

/** The result if an atomic change holds the key. The operation did nothing. */
interface Blocked {
  readonly outcome: 'blocked';
  readonly intent: Intent;
}

interface Unconfirmed {
  readonly outcome: 'unavailable' | 'unknown';
  readonly reason: ReturnType<typeof reasonOf>;
  readonly receipt: Receipt;
}

/** Exactly one of `done`, `failed` and the request's `refused` is called, unless the operation is withdrawn. */
export interface Operation<Result extends Outcome>
  extends Pick<Proposal, 'request' | 'bytes' | 'deletes' | 'forMajority'> {
  readonly priority: Priority;
  /**
   * `passes` ignores all reservations, and is for a step that ends an atomic change. `claims` starts a reservation. By default
   * the operation waits until the key is not reserved for another writer.
   */
  readonly turn?: 'passes' | 'claims' | undefined;
  /** See {@link ProposalQueue.run}. */
  readonly placed?: (() => void) | undefined;
  /** Called in each attempt of each round, with the value of the key. */
  readonly apply: (current: RegisterValue | undefined) => Change<RegisterValue, Result | Blocked>;
  /** The outcomes of `apply` with which the operation takes effect. */
  readonly effects: readonly Result['outcome'][];
  /** True if another member may have applied the operation already. */
  readonly mayBeMade: boolean;
  /**
   * A majority has accepted the last result of `apply`.
   * @param mayBeMade true if any attempt, here or at another member, may have taken effect
   */
  readonly done: (result: Result, receipt: Receipt, mayBeMade: boolean) => void;
  readonly failed: (answer: Unconfirmed) => void;
}

export class Proposer {
  readonly turns: KeyTurns;
  readonly #dependencies: StrongDependencies;
  readonly #queue: ProposalQueue;

  constructor(dependencies: StrongDependencies, queue: ProposalQueue) {
    this.#dependencies = dependencies;
    this.#queue = queue;
    this.turns = new KeyTurns(dependencies, queue);
  }

  propose<Result extends Outcome>(operation: Operation<Result>): Withdraw {
    const { atomic, clock } = this.#dependencies;
    const { request, bytes, deletes, priority, turn, placed, forMajority = 'prepare' } = operation;
    let { mayBeMade } = operation;
    /** The latest result in the present round. */
    let latest: Result | Blocked | undefined;
    /** True if the present round has proposed the effect. */
    let isProposed = false;
    let tried: Parameters<Retry>[1] | undefined;
    let isEnded = false;
    const change: Proposal['change'] = (current, isUnstored) => {
      isProposed &&= !isUnstored;
      const { next, result } = operation.apply(current);
      latest = result;
      if (operation.effects.includes(result.outcome)) {
        // If there is no next value, the operation has already taken effect in the register.
        if (next === undefined || next === current) mayBeMade = true;
        else isProposed = true;
      }
      return next ?? current;
    };
    const done: Proposal['done'] = (failure, receipt, _, isUnstored = false) => {
      mayBeMade ||= isProposed && !isUnstored;
      isProposed = false;
      const [result, report] = [latest, tried];
      latest = tried = undefined;
      const intent = isEnded ? undefined : intentToAwait(result, failure);
      if (intent !== undefined) {
        atomic.wait(request, intent, priority, (refusal, onTried) => {
          tried = onTried;
          if (refusal !== undefined || isEnded || clock.monotonicMs() >= request.deadline)
            done(refusal ?? 'deadline', receipt);
          else run();
        });
      } else if (!isEnded) {
        isEnded = true;
        if (failure === undefined) operation.done(result as Result, receipt, mayBeMade);
        else operation.failed({ outcome: mayBeMade ? 'unknown' : 'unavailable', reason: reasonOf(failure), receipt });
      }
      report?.(intent !== undefined);
    };
    const timeOut = (): void => done('deadline', emptyReceipt(request.plan));
    const begin = (): void =>
      isEnded ? timeOut() : this.#queue.run({ request, change, bytes, deletes, forMajority, done }, placed);
    const run = (): void => {
      if (turn === 'passes') begin();
      else this.turns.enter({ request, operation: priority.operation, isClaim: turn === 'claims', begin, timeOut });
    };
    run();
    return () => {
      if (isEnded) return false;
      isEnded = true;
      this.#queue.withdraw(request, change);
      return true;
    };
  }
}

/** The name that clients know for the failure of a round. */
export function reasonOf(failure: ProposalFailure): Exclude<ProposalFailure, 'too-few-voters'> | 'too-few-replicas' {
  return failure === 'too-few-voters' ? 'too-few-replicas' : failure;
}

function intentToAwait(result: Outcome | undefined, failure: ProposalFailure | undefined): Intent | undefined {
  if (result?.outcome !== 'blocked') return undefined;
  const { intent } = result as Blocked;
  // Full disks fail the round that found the intent, but allow its abort. So a pending intent is awaited even then. A committed
  // intent counts only once a majority has confirmed it.
  return failure === undefined || (failure === 'too-few-voters' && intent.state === 'pending') ? intent : undefined;
}
