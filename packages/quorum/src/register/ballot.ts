import { invalid } from '../base/arguments.ts';

/**
 * The number of an attempt to change a register. Ballots are totally ordered and no two proposers ever use the same
 * one, so the acceptors always prefer one of any two attempts.
 */
export interface Ballot {
  /** An integer from 1 to 2^53 − 1. */
  readonly counter: number;
  /** A name that is unique for the lifetime of the register. It breaks ties. */
  readonly proposer: string;
}

/** Negative if `a` is lower than `b`, zero if they are the same attempt, positive if it is higher. */
export function compareBallots(a: Ballot, b: Ballot): number {
  checkBallot(a);
  checkBallot(b);
  return a.counter - b.counter || (a.proposer < b.proposer ? -1 : a.proposer > b.proposer ? 1 : 0);
}

/** Rejects a malformed ballot, which could compare as equal to any other ballot and so bypass a promise. */
export function checkBallot(ballot: Ballot): void {
  if (ballot && ballot.counter >= -Infinity && ballot.proposer !== undefined) return;
  throw invalid('INVALID_VERSION', 'a ballot must be { counter, proposer }', ballot);
}

/** `undefined` (no ballot yet) is lower than every ballot. */
export function higherBallot(a: Ballot | undefined, b: Ballot | undefined): Ballot | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return compareBallots(a, b) >= 0 ? a : b;
}

/** Returns a proposer's next ballot, above the highest that it has seen. */
export function ballotAbove(seen: Ballot | undefined, proposer: string): Ballot {
  return { counter: (seen?.counter ?? 0) + 1, proposer };
}

/**
 * Returns the same proposer's ballot right after this one, or `undefined` if there is none left. No other proposer has
 * a ballot between the two, because every name that sorts there starts with this proposer's name and `roundMark`.
 */
export function ballotAfter({ counter, proposer }: Ballot): Ballot | undefined {
  const mark = proposer.indexOf(roundMark);
  const name = mark < 0 ? proposer : proposer.slice(0, mark);
  const round = mark < 0 ? 0 : Number.parseInt(`0${proposer.slice(mark + 1)}`, 36);
  const next = (round + 1).toString(36).padStart(roundDigits, '0');
  return next.length > roundDigits ? undefined : { counter, proposer: `${name}${roundMark}${next}` };
}

/**
 * Separates a proposer's name from a three-digit round number. It sorts before every character that a name may contain. Names
 * must leave room for this suffix.
 */
const roundMark = '!';
const roundDigits = 3;
