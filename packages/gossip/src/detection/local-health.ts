/**
 * Measures the health of this member (Lifeguard, section IV-A). A member that lags receives heartbeats late and would
 * blame the others. So each sign of local trouble lengthens its timeouts, and each good round shortens them.
 */
export class LocalHealth {
  readonly #worst: number;
  #score = 0;
  #troubles = 0;

  /** `worst` is the maximum score, so the timeout factor is at most `worst + 1`. */
  constructor(worst: number) {
    this.#worst = worst;
  }

  /** The score ranges from 0 (healthy) to `worst`. */
  get score(): number {
    return this.#score;
  }

  /** The factor by which this member lengthens its failure detection timeouts. */
  get timeoutFactor(): number {
    return this.#score + 1;
  }

  /** Records a sign of local trouble in this round: a tick came late, or a peer suspects this member. */
  noteTrouble(): void {
    this.#troubles += 1;
  }

  /**
   * Closes a round. `unanswered`: at least two live members were asked and none replied, so the fault is more likely
   * local. `idle`: too few were asked to know.
   */
  closeRound(outcome: 'answered' | 'unanswered' | 'idle'): void {
    const troubles = this.#troubles + (outcome === 'unanswered' ? 1 : 0);
    this.#troubles = 0;
    // A round raises the score by at most one, however many signs of trouble it had.
    if (troubles > 0) this.#score = Math.min(this.#worst, this.#score + 1);
    else if (outcome === 'answered') this.#score = Math.max(0, this.#score - 1);
  }
}
