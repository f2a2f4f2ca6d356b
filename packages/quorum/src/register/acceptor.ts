/**
 * One acceptor of a CASPaxos register (Rystsov 2018, "CASPaxos: Replicated State Machines without logs"), as functions
 * of its state. It promises to refuse lower ballots, and accepts values. A value is chosen once a majority has accepted
 * it under one ballot.
 *
 * The returned state must be durable before the reply is sent, or a crash could break a promise. Only these
 * functions may change the state.
 */
import { checkReply } from '../base/arguments.ts';
import { type Ballot, checkBallot, compareBallots, higherBallot } from './ballot.ts';

export interface Accepted<Value> {
  readonly ballot: Ballot;
  readonly value: Value;
}

/** Invariant: the accepted ballot is not above the promised one. */
export interface AcceptorState<Value> {
  readonly promised: Ballot | undefined;
  readonly accepted: Accepted<Value> | undefined;
}

export type AcceptorReply<Value> =
  /** The acceptor refuses lower ballots from now on. `accepted` is the value that it accepted last. */
  | { readonly type: 'promised'; readonly accepted: Accepted<Value> | undefined }
  | { readonly type: 'accepted' }
  /** The request was refused: its ballot must be at least as high as `promised`. */
  | { readonly type: 'outbid'; readonly promised: Ballot };

export interface AcceptorStep<Value> {
  /** The acceptor's new state. It is the same object as before if nothing changed, so that the caller can skip the write to disk. */
  readonly state: AcceptorState<Value>;
  readonly reply: AcceptorReply<Value>;
}

/** The state of an acceptor that has had no request yet. */
export const emptyAcceptor: AcceptorState<never> = { promised: undefined, accepted: undefined };

/** A repeated request gets the same reply as the first one. */
export function prepare<Value>(state: AcceptorState<Value>, ballot: Ballot): AcceptorStep<Value> {
  checkStep(state, ballot);
  const { promised, accepted } = state;
  const order = promised === undefined ? 1 : compareBallots(ballot, promised);
  if (promised !== undefined && order < 0) return { state, reply: { type: 'outbid', promised } };
  const reply: AcceptorReply<Value> = { type: 'promised', accepted };
  return order === 0 ? { state, reply } : { state: { promised: ballot, accepted }, reply };
}

/**
 * Accepts the value unless a higher ballot was promised. No earlier `prepare` is needed, so a value can reach an acceptor that
 * missed the prepare round.
 */
export function accept<Value>(state: AcceptorState<Value>, ballot: Ballot, value: Value): AcceptorStep<Value> {
  checkStep(state, ballot);
  const { promised, accepted } = state;
  if (promised !== undefined && compareBallots(ballot, promised) < 0) {
    return { state, reply: { type: 'outbid', promised } };
  }
  const reply: AcceptorReply<Value> = { type: 'accepted' };
  if (accepted !== undefined && compareBallots(accepted.ballot, ballot) === 0) return { state, reply };
  return { state: { promised: higherBallot(promised, ballot), accepted: { ballot, value } }, reply };
}

/** The proposer of a conditional accept has computed its value from the value with this ballot. */
export interface Base {
  /** Undefined if the proposer found no value. */
  readonly ballot?: Ballot | undefined;
}

/**
 * A conditional accept: `prepare` and `accept` in one step. The acceptor refuses if it has accepted a newer value than the base, because
 * its reply to a prepare would have made the proposer build on that value.
 */
export function acceptIfCurrent<Value>(
  state: AcceptorState<Value>,
  ballot: Ballot,
  value: Value,
  base: Base,
): AcceptorStep<Value> {
  checkStep(state, ballot);
  const last = state.accepted?.ballot;
  const isRepeated = last !== undefined && compareBallots(last, ballot) === 0;
  const hasNewer = last !== undefined && (base.ballot === undefined || compareBallots(last, base.ballot) > 0);
  if (hasNewer && !isRepeated) return { state, reply: { type: 'outbid', promised: state.promised ?? last } };
  return accept(state, ballot, value);
}

/** Rejects a state that is still unparsed JSON, because it would look empty and the acceptor would break its promises. */
function checkStep(state: AcceptorState<unknown>, ballot: Ballot): void {
  checkReply(state, 'the state of an acceptor');
  checkBallot(ballot);
}
