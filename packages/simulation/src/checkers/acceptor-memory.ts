/**
 * An acceptor never breaks its promise: once it has told a proposer that it takes nothing from lower ballots of a key, it
 * takes nothing from them, through every crash, as long as its disk lives. Nor does a member that takes its copy over. Checked while the
 * simulation runs.
 */
import { type Ballot, compareBallots } from '@kv/quorum';
import type { Violation } from '../history/history.ts';

/** What an acceptor told a proposer about a key. */
export interface AcceptorClaim {
  readonly acceptor: string;
  /** Which copy it has, see {@link Succession}. Default: its own. */
  readonly copy?: string;
  /** It has given its copy up, and says yet what it decided before. */
  readonly isLate?: boolean;
  readonly key: string;
  /** It `promised`, or `accepted` something, under this ballot, or told that it is the highest that it knows of. */
  readonly what: 'promised' | 'accepted' | 'told';
  readonly ballot: Ballot | undefined;
  /** Virtual milliseconds. */
  readonly at: number;
}

export class AcceptorMemory {
  readonly #highest = new Map<string, { readonly ballot: Ballot; readonly at: number; readonly acceptor: string }>();
  readonly #violations: Violation[] = [];

  get violations(): readonly Violation[] {
    return this.#violations;
  }

  claim({ acceptor, copy = acceptor, isLate = false, key, what, ballot, at }: AcceptorClaim): void {
    const before = this.#highest.get(`${copy} ${key}`);
    const isLower = before !== undefined && (ballot === undefined || compareBallots(ballot, before.ballot) < 0);
    if (isLower) {
      // What became durable together may be told in any order.
      if (before.at === at || isLate) return;
      const now = ballot === undefined ? 'nothing' : shortBallot(ballot);
      const who = before.acceptor === acceptor ? '' : `${before.acceptor}, whose copy it took over, `;
      const then = `${shortBallot(before.ballot)} at ${before.at.toFixed(1)}`;
      this.#violations.push({
        check: 'acceptor-memory',
        key,
        operations: [],
        message: `${acceptor} ${what} ${now} at ${at.toFixed(1)}, but ${who}promised ${then}`,
      });
    } else if (ballot !== undefined) {
      this.#highest.set(`${copy} ${key}`, { ballot, at, acceptor });
    }
  }
}

function shortBallot({ counter, proposer }: Ballot): string {
  return `${counter}@${proposer}`;
}
