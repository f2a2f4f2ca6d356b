/**
 * Tracks whether a round may have stored a value. It has not if every voter refused every accept,
 * in all attempts. A majority of refusals is not enough: a later round may find the value at the last voter.
 */
export class SentAccepts {
  #unanswered = 0;
  #mayBeStored = false;
  #decided: (() => void) | undefined;

  /** True if no voter has stored a value of the round, and none will. */
  get areAllRefused(): boolean {
    return this.#unanswered === 0 && !this.#mayBeStored;
  }

  /** True if only the missing replies keep {@link areAllRefused} from being true. */
  get areUndecided(): boolean {
    return this.#unanswered > 0 && !this.#mayBeStored;
  }

  /** Count an accept when it is made, even if it is sent later or never. */
  add(voters: number): void {
    this.#unanswered += voters;
  }

  /** @param isRefused true if the voter has not stored the value */
  answered(isRefused: boolean): void {
    this.#unanswered -= 1;
    this.#mayBeStored ||= !isRefused;
    if (!this.areUndecided) this.#decided?.();
  }

  /** Calls `decided` after each further reply with which {@link areUndecided} is false. */
  whenDecided(decided: () => void): void {
    this.#decided = decided;
  }
}
