/**
 * Reads a CASPaxos register in one round. If a majority has accepted the same value under the same ballot, that value
 * is chosen. No newer value was chosen when the read began, because its majority would overlap this one, and a voter
 * would have reported it. If the voters disagree, a change is in progress or was abandoned. The driver must then run an
 * operation that confirms a value.
 */
import { checkReply } from '../base/arguments.ts';
import type { Accepted } from './acceptor.ts';
import { type Ballot, checkBallot, compareBallots } from './ballot.ts';
import type { RegisterFailure } from './register-operation.ts';
import type { Voters } from './voters.ts';

/** If the outcome is `undecided`, the caller must run a `RegisterOperation` that changes nothing to get the value. */
export type RegisterReadResult<Value> =
  | { readonly outcome: 'done'; readonly accepted: Accepted<Value> | undefined }
  | { readonly outcome: 'undecided' }
  | { readonly outcome: 'unavailable'; readonly reason: RegisterFailure };

export type RegisterReadEffect<Value> =
  /** `want: 'ballot'` requests the voter's state without the value. The reply may include the value anyway. */
  | { readonly type: 'query'; readonly to: string; readonly want: 'value' | 'ballot' }
  | { readonly type: 'answer'; readonly result: RegisterReadResult<Value> };

/** An acceptor's state as a reader receives it: an `AcceptorState` that may lack the value. */
export interface RegisterView<Value> {
  /** Reads ignore the promised ballot. */
  readonly promised?: Ballot | undefined;
  readonly accepted: { readonly ballot: Ballot; readonly value?: Value | undefined } | undefined;
}

export class RegisterRead<Value> {
  readonly #voters: Voters;
  readonly #views = new Map<string, RegisterView<Value>>();
  /** Every value received, with its ballot. One ballot always stands for the same value, at every voter. */
  readonly #values: Accepted<Value>[] = [];
  /** Voters with an outstanding request for the value. */
  readonly #awaited = new Set<string>();
  /** The voters that were already asked for the value, so that none is asked twice. */
  readonly #asked = new Set<string>();
  readonly #lost = new Set<string>();
  /** Voters that have had no query yet. */
  #spare: readonly string[] = [];
  #isLate = false;
  #answered = false;

  /**
   * The first voter is asked for the value.
   * @param majorityFirst true to ask only the first voters that form a majority. The others are asked if these fail or
   *   disagree, and by `hedge` and `late`
   */
  constructor(voters: Voters, { majorityFirst = false }: { readonly majorityFirst?: boolean } = {}) {
    this.#voters = voters;
    if (!majorityFirst) return;
    const { all } = voters;
    const last = all.findIndex((_, index) => voters.majorityOf((voter) => all.indexOf(voter) <= index));
    this.#spare = all.slice(last + 1);
  }

  get answered(): boolean {
    return this.#answered;
  }

  start(): RegisterReadEffect<Value>[] {
    if (this.#answered) return [];
    const { all } = this.#voters;
    const first = all.slice(0, all.length - this.#spare.length);
    return first.map((voter, index) => this.#query(voter, index === 0 ? 'value' : 'ballot'));
  }

  /** Handles a voter's reply, which may show the voter's state at any moment after the query was sent. */
  receive(voter: string, view: RegisterView<Value>): RegisterReadEffect<Value>[] {
    if (this.#answered || !this.#voters.has(voter)) return [];
    checkReply(view);
    const { accepted } = view;
    if (accepted !== undefined) checkBallot(accepted?.ballot);
    if (accepted?.value !== undefined) this.#values.push({ ballot: accepted.ballot, value: accepted.value });
    if (accepted === undefined || accepted.value !== undefined) this.#awaited.delete(voter);
    this.#lost.delete(voter);
    this.#views.set(voter, view);
    return this.#settle();
  }

  fail(voter: string): RegisterReadEffect<Value>[] {
    if (this.#answered || !this.#voters.has(voter)) return [];
    this.#awaited.delete(voter);
    if (!this.#views.has(voter)) this.#lost.add(voter);
    if (this.#voters.majorityOf((each) => !this.#lost.has(each))) return this.#settle();
    return [this.#answer({ outcome: 'unavailable', reason: 'too-few-voters' })];
  }

  /**
   * Hedges against a slow voter: asks the spare voters, or another holder for the value that a majority agreed on. The
   * driver decides when.
   */
  hedge(): RegisterReadEffect<Value>[] {
    if (this.#answered) return [];
    const agreed = this.#agreed();
    if (agreed === undefined) return this.#askSpare();
    return agreed.accepted === undefined ? [] : this.#askHolder(agreed);
  }

  /**
   * From now on the read ends as `undecided` once a majority has replied and disagrees. It does not wait for the other
   * voters.
   */
  late(): RegisterReadEffect<Value>[] {
    if (this.#answered) return [];
    this.#isLate = true;
    return this.#settle();
  }

  expire(): RegisterReadEffect<Value>[] {
    return this.#answered ? [] : [this.#answer({ outcome: 'unavailable', reason: 'deadline' })];
  }

  #settle(): RegisterReadEffect<Value>[] {
    const agreed = this.#agreed();
    if (agreed === undefined) {
      const mayAgree = this.#mayAgree();
      if (this.#spare.length > 0) return mayAgree && !this.#isLate ? [] : this.#askSpare();
      return mayAgree ? [] : [this.#answer({ outcome: 'undecided' })];
    }
    if (agreed.accepted === undefined) return [this.#answer({ outcome: 'done', accepted: undefined })];
    const known = this.#values.find((value) => sameAccepted({ accepted: value }, agreed));
    if (known !== undefined) return [this.#answer({ outcome: 'done', accepted: known })];
    return this.#awaited.size > 0 ? [] : this.#askHolder(agreed);
  }

  /**
   * Returns the state that a majority of the voters reported, or `undefined` if there is none.
   * @param isOpen true for voters that count as agreeing with any state
   */
  #agreed(isOpen: (voter: string) => boolean = isNever): RegisterView<Value> | undefined {
    for (const view of this.#views.values()) {
      if (this.#voters.majorityOf((voter) => isOpen(voter) || sameAccepted(this.#views.get(voter), view))) return view;
    }
    return undefined;
  }

  /** True if the replies that are still awaited could give some state a majority. */
  #mayAgree(): boolean {
    if (this.#isLate && this.#voters.majorityOf((voter) => this.#views.has(voter))) return false;
    const isOpen = (voter: string): boolean =>
      !this.#views.has(voter) && !this.#lost.has(voter) && !this.#spare.includes(voter);
    return this.#views.size === 0 ? this.#voters.majorityOf(isOpen) : this.#agreed(isOpen) !== undefined;
  }

  #askSpare(): RegisterReadEffect<Value>[] {
    const spare = this.#spare;
    this.#spare = [];
    return spare.map((voter, index) =>
      this.#query(voter, index === 0 && this.#values.length === 0 ? 'value' : 'ballot'),
    );
  }

  /**
   * Asks the next voter that holds the agreed value. Each voter is asked once. If no voter delivers the value, the read is
   * `undecided`.
   */
  #askHolder(agreed: RegisterView<Value>): RegisterReadEffect<Value>[] {
    const holder = this.#voters.all.find(
      (voter) => !this.#asked.has(voter) && sameAccepted(this.#views.get(voter), agreed),
    );
    if (holder !== undefined) return [this.#query(holder, 'value')];
    return this.#awaited.size > 0 ? [] : [this.#answer({ outcome: 'undecided' })];
  }

  #query(to: string, want: 'value' | 'ballot'): RegisterReadEffect<Value> {
    if (want === 'value') {
      this.#asked.add(to);
      this.#awaited.add(to);
    }
    return { type: 'query', to, want };
  }

  #answer(result: RegisterReadResult<Value>): RegisterReadEffect<Value> {
    this.#answered = true;
    return { type: 'answer', result };
  }
}

function isNever(): boolean {
  return false;
}

function sameAccepted<Value>(a: RegisterView<Value> | undefined, b: RegisterView<Value>): boolean {
  if (a === undefined) return false;
  if (a.accepted === undefined || b.accepted === undefined) return a.accepted === b.accepted;
  return compareBallots(a.accepted.ballot, b.accepted.ballot) === 0;
}
