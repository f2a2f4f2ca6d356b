/**
 * Runs the bulk changes of a member one after the other, and sizes their waves of steps. Otherwise their steps would
 * queue at the owners, members would take the delay for a failure and repeat them, and no change would end in time.
 *
 * A change holds no key while it waits here, so the queue cannot cause a deadlock.
 */
import { maxAtomicKeys } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';

const smallestWave = 16;
/** The delay that a wave may add to the quickest one. Well below the 300 ms after which a member takes over a step. */
const maxDelayMs = 100;

export class BulkQueue {
  /** The number of steps that the running change may take at once. */
  waveSize: number = smallestWave;
  readonly #parts: Uses<'clock' | 'timers'>;
  /** The functions that let the waiting changes begin, in the order of their arrival. */
  readonly #waiting = new Set<() => void>();
  #isBusy = false;
  /** The quickest full wave since the queue was last idle. It stands for the time of the network and the disks. */
  #quickestMs = Number.POSITIVE_INFINITY;

  constructor(parts: Uses<'clock' | 'timers'>) {
    this.#parts = parts;
  }

  /**
   * Waits for a turn, which the caller must end with {@link leave}. A change that begins late would only waste its steps.
   * @param deadline of the change, in monotonic milliseconds
   * @returns false if half of the time until the deadline has passed without a turn
   */
  enter(deadline: number): Promise<boolean> {
    if (!this.#isBusy) return Promise.resolve((this.#isBusy = true));
    const { clock, timers } = this.#parts;
    return new Promise((resolve) => {
      const timer = timers.set(Math.max(0, deadline - clock.monotonicMs()) / 2, () => {
        this.#waiting.delete(begin);
        resolve(false);
      });
      const begin = (): void => {
        timer.cancel();
        resolve(true);
      };
      this.#waiting.add(begin);
    });
  }

  leave(): void {
    const [next] = this.#waiting;
    if (next === undefined) {
      this.#isBusy = false;
      this.#quickestMs = Number.POSITIVE_INFINITY;
      this.waveSize = smallestWave;
      return;
    }
    this.#waiting.delete(next);
    next();
  }

  /** Adjusts {@link waveSize} to the time that these steps take. */
  async timeWave<Answer>(steps: readonly Promise<Answer>[]): Promise<Answer[]> {
    const { clock } = this.#parts;
    const startedAt = clock.monotonicMs();
    const answers = await Promise.all(steps);
    if (steps.length < this.waveSize) return answers;
    const ms = clock.monotonicMs() - startedAt;
    this.#quickestMs = Math.min(this.#quickestMs, ms);
    const delayMs = ms - this.#quickestMs;
    if (delayMs > maxDelayMs) this.waveSize = Math.max(smallestWave, this.waveSize / 2);
    else if (delayMs < maxDelayMs / 3) this.waveSize = Math.min(maxAtomicKeys, this.waveSize * 2);
    return answers;
  }
}
