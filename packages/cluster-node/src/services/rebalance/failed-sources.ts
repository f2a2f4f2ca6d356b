/** Remembers the members that have lately failed to give a page, so that later ranges do not wait for them in vain. */
import type { Uses } from '../../base/basics.ts';

const avoidMs = 10 * 60_000;

export class FailedSources {
  readonly #parts: Uses<'clock'>;
  readonly #failedAtMs = new Map<string, number>();

  constructor(parts: Uses<'clock'>) {
    this.#parts = parts;
  }

  add(member: string): void {
    for (const each of this.#failedAtMs.keys()) if (!this.has(each)) this.#failedAtMs.delete(each);
    this.#failedAtMs.set(member, this.#parts.clock.monotonicMs());
  }

  has(member: string): boolean {
    const failedAtMs = this.#failedAtMs.get(member);
    return failedAtMs !== undefined && this.#parts.clock.monotonicMs() - failedAtMs < avoidMs;
  }
}
