/**
 * Where a proposer's ballots for a key come from: the clock, so that it is likely to be above every ballot that was
 * used for the key before, without asking. Safety does not rest on it: whoever is outbid bids more.
 */
import type { Ballot, Stamp } from '@kv/quorum';
import type { Uses } from '../../base/basics.ts';

/** Ballots of one millisecond; 2^53 of them last until the year 2248. */
export const ballotsPerMs = 1024;
const maxCounter = Number.MAX_SAFE_INTEGER;
/** How far ahead of all clocks that it heard of a member takes ballots: about 100 days. None could be above much higher ones. */
const maxAhead = 2 ** 43;

type BallotSourceParts = Uses<'corrected' | 'hlc' | 'identity'>;

export class BallotSource {
  readonly #parts: BallotSourceParts;
  /** This member, and which of its lives this is: raised durably at every start. */
  readonly #prefix: string;
  #counter = 0;
  #proposers = 0;

  constructor(parts: BallotSourceParts) {
    const { nodeId, generation } = parts.identity;
    // Each acceptor stores the name with each key: 25 characters in place of the 36 of a UUID.
    const member = BigInt(`0x${nodeId.replaceAll('-', '')}`).toString(36);
    this.#parts = parts;
    this.#prefix = `${member}/${generation.toString(36)}/`;
  }

  /**
   * For one operation: a name that nobody ever proposes under again, of at most 60 characters, since `ballotAfter` adds four; and what
   * to begin each attempt above.
   */
  next(): { readonly proposer: string; readonly above: () => Ballot } {
    const { corrected, hlc } = this.#parts;
    this.#proposers += 1;
    const above = (): Ballot => {
      const byClock = Math.min(hlc.read(corrected.wallMs()).ms * ballotsPerMs, maxCounter - maxAhead);
      this.#counter = Math.max(this.#counter + 1, byClock);
      return { counter: this.#counter, proposer: '' };
    };
    return { proposer: `${this.#prefix}${this.#proposers.toString(36)}`, above };
  }
}

/** False for a ballot so high that it would lock out all others, by a defect of its proposer. */
export function isPlausibleBallot({ counter }: Ballot, latest: Stamp): boolean {
  return counter <= Math.min(latest.ms * ballotsPerMs + maxAhead, maxCounter - ballotsPerMs);
}
