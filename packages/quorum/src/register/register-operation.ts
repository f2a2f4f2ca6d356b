/**
 * One change or read of a CASPaxos register at its proposer (Rystsov 2018). It prepares at all voters, applies the
 * change to the newest value that a majority knows, and has a majority accept the result. An attempt that is outbid is
 * retried with a higher ballot after a random, growing pause, so that two proposers do not outbid each other for ever.
 * The proposer that changed the register last skips the prepare round: see {@link RegisterOptions.last}. A proposer
 * that is a voter too can skip it for any register: see {@link RegisterOptions.own}.
 *
 * It is a synchronous state machine. The driver sends its requests, passes the replies in, wakes it after a pause, and
 * expires it at the deadline. The `answer` effect is the last one.
 */
import { checkAtLeast, checkReply, invalid } from '../base/arguments.ts';
import type { Accepted, AcceptorReply, Base } from './acceptor.ts';
import { type Ballot, ballotAbove, ballotAfter, compareBallots, higherBallot } from './ballot.ts';
import type { Voters } from './voters.ts';

/** The register's next value, and the result for the caller. */
export interface Change<Value, Result> {
  /**
   * The new value, or `undefined` to keep the current one. A majority confirms a kept value too, so that no later read sees an
   * older one.
   */
  readonly next?: Value | undefined;
  readonly result: Result;
  /**
   * Set this to true to abandon the change, if these voters must not change the current value. Nothing is proposed, and the
   * operation ends as `outbid`. Default false.
   */
  readonly leave?: boolean;
}

export type RegisterRequest<Value> =
  | { readonly type: 'prepare'; readonly ballot: Ballot }
  /** Only an operation with the option `own` sends a `base`. The voter must then use `acceptIfCurrent`. */
  | { readonly type: 'accept'; readonly ballot: Ballot; readonly value: Value; readonly base?: Base };

/**
 * - `done`: a majority holds the value from which the result follows.
 * - `unavailable`: nothing was changed, because no voter was asked to accept a new value.
 * - `unknown`: the change may take place, now or later, or not at all.
 */
export type RegisterResult<Value, Result> =
  | {
      readonly outcome: 'done';
      readonly result: Result;
      readonly value: Value | undefined;
      readonly ballot: Ballot | undefined;
    }
  | { readonly outcome: 'unavailable' | 'unknown'; readonly reason: RegisterFailure };

/**
 * - `too-few-voters`: a majority can no longer reply.
 * - `deadline`: time ran out first.
 * - `outbid`: a value that this operation had proposed was overtaken, and there is no value with which a majority could
 *   rule it out.
 */
export type RegisterFailure = 'too-few-voters' | 'deadline' | 'outbid';

export type RegisterEffect<Value, Result> =
  | { readonly type: 'send'; readonly to: string; readonly request: RegisterRequest<Value> }
  /** Call `wake` with the same `attempt` after this many milliseconds. */
  | { readonly type: 'pause'; readonly milliseconds: number; readonly attempt: number }
  | { readonly type: 'answer'; readonly result: RegisterResult<Value, Result> };

export interface RegisterOptions<Value = unknown> {
  /**
   * A name that has never been used to propose to this register, not even by an earlier incarnation of this process or
   * by a concurrent operation. A node's id, its generation and a number will do. All characters must be above `!`.
   */
  readonly proposer: string;
  /**
   * The result of the previous operation, if this process ran it and has not started another operation from it. A
   * majority accepted this value, and no ballot lies between its ballot and its proposer's next one. So that majority
   * can have accepted nothing else below the next ballot, and the first attempt proposes under it at once. If another
   * proposer holds a higher promise, the attempt is outbid and falls back to preparing.
   */
  readonly last?: Accepted<Value> | undefined;
  /**
   * The voter in this process. The first attempt then prepares only there, and sends conditional accepts to the others. A voter that
   * accepts has also promised, so it completes a majority of promises. If one refuses, the next attempt prepares at all voters. The
   * option is ignored if `last` applies, or unless this voter forms a majority with each other voter.
   */
  readonly own?: string | undefined;
  /**
   * Returns a further lower bound for each attempt's ballot, for example from a clock. An operation that was outbid
   * then retries above the operations that started meanwhile, which would otherwise outbid it again.
   */
  readonly above?: (() => Ballot | undefined) | undefined;
  /** A source of random numbers in [0, 1), for the pauses between attempts. */
  readonly random: { next(): number };
  /**
   * The longest first pause after being outbid; default 8. It doubles up to three times. It should be about as long as
   * an operation takes: with a shorter one proposers outbid each other, and with a longer one the register is idle.
   */
  readonly pauseMs?: number;
}

/** Limits the backoff. Otherwise an operation that is often outbid would wait much longer than new operations. */
const maxDoublings = 3;

export class RegisterOperation<Value, Result> {
  readonly #voters: Voters;
  readonly #change: (current: Value | undefined) => Change<Value, Result>;
  readonly #options: RegisterOptions<Value>;
  /** The ballot of this attempt. After the attempt was outbid: the highest ballot that a voter answered with. */
  #ballot: Ballot | undefined;
  #phase: 'idle' | 'preparing' | 'accepting' | 'pausing' | 'answered' = 'idle';
  #attempt = 0;
  /** The voters that have agreed in this phase, and the voters that have failed in it. */
  #agreed: string[] = [];
  #lost: string[] = [];
  /** The newest accepted value in the promises of this attempt. */
  #newest: Accepted<Value> | undefined;
  /** The value and the result of the change in this attempt. */
  #outcome!: { readonly value: Value | undefined; readonly result: Result };
  /** True once any voter was asked to accept a new value. */
  #proposed = false;
  /** The own voter, during an attempt that prepares only there. */
  #own: string | undefined;
  /** The conditional accept for the own voter, until another voter has accepted it. */
  #withheld: RegisterEffect<Value, Result>[] = [];

  /**
   * `change` is called once in each attempt, and must depend only on the current value. An attempt that was outbid may
   * still have been accepted. The next attempt then sees the value that this change made, and must not apply it twice:
   * see `recall`.
   */
  constructor(
    voters: Voters,
    change: (current: Value | undefined) => Change<Value, Result>,
    options: RegisterOptions<Value>,
  ) {
    if (options?.proposer === undefined) throw invalid('INVALID_ARGUMENT', 'proposer must be a unique name', undefined);
    checkAtLeast('pauseMs', options.pauseMs ?? 0, 0);
    this.#voters = voters;
    this.#change = change;
    this.#options = options;
  }

  get answered(): boolean {
    return this.#phase === 'answered';
  }

  start(): RegisterEffect<Value, Result>[] {
    if (this.#phase !== 'idle') return [];
    const { last } = this.#options;
    const next = last && ballotAfter(last.ballot);
    if (next === undefined) return this.#prepare(this.#usableOwn());
    this.#ballot = next;
    this.#newest = last;
    return this.#propose(next);
  }

  /** Handles a voter's reply to a request under this ballot. Replies to earlier attempts are ignored. */
  receive(voter: string, ballot: Ballot, reply: AcceptorReply<Value>): RegisterEffect<Value, Result>[] {
    if (!this.#waitsFor(voter, ballot)) return [];
    if (reply?.type === 'outbid') return this.#outbid(reply.promised);
    const isPromise = reply?.type === 'promised';
    if (!isPromise && reply?.type !== 'accepted') {
      throw invalid('INVALID_ARGUMENT', 'a reply must be the field reply of the result of prepare or accept', reply);
    }
    if (this.#phase !== (isPromise ? 'preparing' : 'accepting')) return [];
    if (!this.#agreed.includes(voter)) this.#agreed.push(voter);
    this.#lost = this.#lost.filter((lost) => lost !== voter);
    const accepted = isPromise ? reply.accepted : undefined;
    const isNewer = accepted && higherBallot(this.#newest?.ballot, accepted.ballot) === accepted.ballot;
    if (isNewer === true) this.#newest = accepted;
    if (isPromise && this.#own !== undefined) return this.#propose(ballot);
    if (!this.#voters.majorityOf((each) => this.#agreed.includes(each))) return this.#withheld.splice(0);
    return isPromise ? this.#propose(ballot) : this.#answer(ballot);
  }

  /** Records that a voter refused or was unreachable. The operation gives up if the remaining voters cannot form a majority. */
  fail(voter: string, ballot: Ballot): RegisterEffect<Value, Result>[] {
    if (!this.#waitsFor(voter, ballot) || this.#agreed.includes(voter)) return [];
    if (this.#phase === 'preparing' && this.#own !== undefined) return this.#prepare();
    this.#lost.push(voter);
    if (this.#voters.majorityOf((each) => !this.#lost.includes(each))) return [];
    return this.#giveUp('too-few-voters');
  }

  /** Call this when the delay of a `pause` effect has passed. */
  wake(attempt: number): RegisterEffect<Value, Result>[] {
    return this.#phase === 'pausing' && attempt === this.#attempt ? this.#prepare() : [];
  }

  /** Call this when the deadline has passed. The operation answers now, unless it has answered already. */
  expire(): RegisterEffect<Value, Result>[] {
    return this.#phase === 'answered' ? [] : this.#giveUp('deadline');
  }

  #waitsFor(voter: string, ballot: Ballot): boolean {
    const waiting = this.#phase === 'preparing' || this.#phase === 'accepting';
    if (!waiting || !this.#voters.has(voter) || this.#ballot === undefined) return false;
    return compareBallots(ballot, this.#ballot) === 0;
  }

  #usableOwn(): string | undefined {
    const { own } = this.#options;
    const voters = this.#voters;
    if (own === undefined || !voters.has(own) || voters.all.length === 1) return undefined;
    const suffices = (other: string): boolean => voters.majorityOf((each) => each === own || each === other);
    return voters.all.every((other) => other === own || suffices(other)) ? own : undefined;
  }

  /** @param own the only voter to ask. Such an attempt is not counted, so the next one follows without a pause */
  #prepare(own?: string): RegisterEffect<Value, Result>[] {
    this.#own = own;
    if (own === undefined) this.#attempt += 1;
    const { proposer, above } = this.#options;
    const ballot = ballotAbove(higherBallot(this.#ballot, above?.()), proposer);
    this.#ballot = ballot;
    this.#newest = undefined;
    return this.#ask('preparing', { type: 'prepare', ballot }, own === undefined ? undefined : [own]);
  }

  #propose(ballot: Ballot): RegisterEffect<Value, Result>[] {
    const current = this.#newest?.value;
    const change = this.#change(current);
    checkReply(change, 'the result of change');
    const { next, result, leave = false } = change;
    const own = this.#own;
    // The own copy may be old, so no answer may rest on it alone.
    if (own !== undefined && (leave || (next ?? current) === undefined)) return this.#prepare();
    if (leave) return this.#giveUp('outbid');
    this.#outcome = { value: next ?? current, result };
    // The register is empty at a majority, and there is nothing to propose. But if an earlier attempt proposed a value, another voter may
    // hold it and a later operation may complete it, so the outcome is unknown.
    if (this.#outcome.value === undefined) return this.#proposed ? this.#giveUp('outbid') : this.#answer(undefined);
    if (next !== undefined) this.#proposed = true;
    const { value } = this.#outcome;
    if (own === undefined) return this.#ask('accepting', { type: 'accept', ballot, value });
    const request = { type: 'accept', ballot, value, base: { ballot: this.#newest?.ballot } } as const;
    const others = this.#voters.all.filter((voter) => voter !== own);
    const effects = this.#ask('accepting', request, others);
    // Until another voter has accepted the value, it may build on an old one. Under the new ballot it would hide the chosen value.
    this.#withheld = [{ type: 'send', to: own, request }];
    return effects;
  }

  /** Abandons the attempt at the first higher promise: it is now unlikely to succeed, and a new attempt costs less than waiting. */
  #outbid(promised: Ballot): RegisterEffect<Value, Result>[] {
    this.#ballot = higherBallot(this.#ballot, promised);
    if (this.#attempt === 0) return this.#prepare();
    this.#phase = 'pausing';
    const { random, pauseMs = 8 } = this.#options;
    const longest = pauseMs * 2 ** Math.min(this.#attempt - 1, maxDoublings);
    return [{ type: 'pause', milliseconds: random.next() * longest, attempt: this.#attempt }];
  }

  #ask(
    phase: 'preparing' | 'accepting',
    request: RegisterRequest<Value>,
    voters: readonly string[] = this.#voters.all,
  ): RegisterEffect<Value, Result>[] {
    this.#phase = phase;
    this.#withheld = [];
    this.#agreed = [];
    this.#lost = [];
    return voters.map((to) => ({ type: 'send', to, request }));
  }

  #answer(ballot: Ballot | undefined): RegisterEffect<Value, Result>[] {
    this.#phase = 'answered';
    const { value, result } = this.#outcome;
    return [{ type: 'answer', result: { outcome: 'done', value, result, ballot } }];
  }

  #giveUp(reason: RegisterFailure): RegisterEffect<Value, Result>[] {
    this.#phase = 'answered';
    return [{ type: 'answer', result: { outcome: this.#proposed ? 'unknown' : 'unavailable', reason } }];
  }
}
