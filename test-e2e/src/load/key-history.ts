/**
 * What happens to the keys of one writer, and what may be read of them. The writes of a key are numbered from 1, and the number says
 * what the write does.
 */
export interface Written {
  readonly key: string;
  readonly number: number;
}

export type Step = 'set' | 'set-for-an-hour' | 'set-for-a-moment' | 'delete';

export const momentMs = 300;

export class KeyHistory {
  readonly key: string;
  readonly #steps: readonly Step[];
  #started = 0;
  #acknowledged = 0;
  /** Nobody knows what became of this write: it may take effect at any time. */
  #open = Number.POSITIVE_INFINITY;

  /** @param steps what its writes do, again and again */
  constructor(key: string, steps: readonly Step[]) {
    this.key = key;
    this.#steps = steps;
  }

  /** The number of the latest write that was acknowledged. */
  get acknowledged(): number {
    return this.#acknowledged;
  }

  /** What the next write is to do; it may be read from now on. */
  begin(): { readonly step: Step; readonly value: Written } {
    this.#started += 1;
    return { step: this.#stepOf(this.#started), value: { key: this.key, number: this.#started } };
  }

  acknowledge(): void {
    this.#acknowledged = this.#started;
  }

  leaveOpen(): void {
    this.#open = Math.min(this.#open, this.#started);
  }

  /**
   * Whether this may be read.
   * @param since the latest write that was acknowledged when the read began
   * @param atRest the last write was a moment ago
   */
  allows(read: Written | undefined, since: number, atRest = false): boolean {
    const first = Math.min(since, this.#open);
    if (read !== undefined) {
      const { key, number } = read;
      const step = this.#stepOf(number);
      const isGone = step === 'delete' || (atRest && step === 'set-for-a-moment');
      return key === this.key && number >= first && number <= this.#started && !isGone;
    }
    for (let number = first; number <= this.#started; number += 1) {
      if (number === 0 || this.#isGoneSoon(number)) return true;
    }
    return false;
  }

  #isGoneSoon(number: number): boolean {
    const step = this.#stepOf(number);
    return step === 'delete' || step === 'set-for-a-moment';
  }

  #stepOf(number: number): Step {
    return this.#steps[(number - 1) % this.#steps.length] ?? 'set';
  }
}
