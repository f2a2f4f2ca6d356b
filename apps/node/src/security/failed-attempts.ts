/** Counts the failed authentications of each address in the current minute. */
import type { Clock } from '@kv/cluster-node';

/** An address with more failures in a minute gets TOO_MANY_ATTEMPTS. */
const maxPerMinute = 30;
const minuteMs = 60_000;
/** Beyond this many addresses, all counts are reset to bound the memory. */
const maxAddresses = 10_000;

export class FailedAttempts {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #failures = new Map<string, number>();
  #since = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  add(address: string): void {
    const isOver = this.#clock.monotonicMs() - this.#since >= minuteMs;
    if (isOver || this.#failures.size >= maxAddresses) {
      this.#failures.clear();
      this.#since = this.#clock.monotonicMs();
    }
    this.#failures.set(address, (this.#failures.get(address) ?? 0) + 1);
  }

  areTooMany(address: string): boolean {
    return (this.#failures.get(address) ?? 0) > maxPerMinute;
  }
}
