/**
 * The acceptors whose votes count: one set, or two while one replaces the other (joint consensus). A decision needs a
 * majority of every set, so any two decisions have a voter in common.
 */
import { invalid } from '../base/arguments.ts';
import { majority } from '../base/levels.ts';

export class Voters {
  readonly #sets: readonly (readonly string[])[];
  /** All voters, without duplicates. */
  readonly all: readonly string[];

  /** At least one set, none of them empty. */
  constructor(...sets: readonly (readonly string[])[]) {
    for (const set of sets) {
      if (!Array.isArray(set)) throw invalid('INVALID_QUORUM', 'a set of voters must be an array of names', set);
    }
    if (sets.length === 0 || sets.some((set) => set.length === 0)) {
      throw new RangeError('voters must have at least one set, and each set must have at least one voter');
    }
    this.#sets = sets.map(distinct);
    this.all = distinct(this.#sets.length === 1 ? (this.#sets[0] ?? []) : this.#sets.flat());
  }

  has(voter: string): boolean {
    return this.all.includes(voter);
  }

  /** True if `holds` is true for a majority of every set. */
  majorityOf(holds: (voter: string) => boolean): boolean {
    for (const set of this.#sets) {
      let held = 0;
      for (const voter of set) if (holds(voter)) held += 1;
      if (held < majority(set.length)) return false;
    }
    return true;
  }
}

/** Returns a copy, because the caller may change its list. */
function distinct(voters: readonly string[]): readonly string[] {
  return voters.every((voter, index) => voters.indexOf(voter) === index) ? [...voters] : [...new Set(voters)];
}
