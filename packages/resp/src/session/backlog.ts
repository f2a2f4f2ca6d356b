/**
 * Sheds load for a host that has the deprecated `isOverloaded`. Such a host does not say how long a command would wait,
 * so the wait is estimated from the commands that are running in its store.
 */
import type { Store } from '../store/store.ts';

const maxWaitMs = 1500;
/** A few commands may be slow by nature, and say nothing about the next one. */
const minLength = 32;

interface Entry {
  /** On the clock of `performance.now()`. */
  readonly startedAt: number;
  readonly endedBefore: number;
}

export class Backlog {
  static readonly #ofStores = new WeakMap<Store, Backlog>();
  /** The oldest first. */
  readonly #entries = new Set<Entry>();
  #ended = 0;

  static of(store: Store): Backlog {
    const backlog = Backlog.#ofStores.get(store) ?? new Backlog();
    Backlog.#ofStores.set(store, backlog);
    return backlog;
  }

  /** True if a new command would wait too long, at the rate at which commands have ended since the oldest one started. */
  get isTooLong(): boolean {
    const [oldest] = this.#entries;
    if (oldest === undefined || this.#entries.size < minLength) return false;
    const waitedMs = performance.now() - oldest.startedAt;
    const expectedMs = (this.#entries.size * waitedMs) / (this.#ended - oldest.endedBefore);
    return waitedMs > maxWaitMs / 2 && expectedMs > maxWaitMs;
  }

  async track(command: Promise<void>): Promise<void> {
    const entry = { startedAt: performance.now(), endedBefore: this.#ended };
    this.#entries.add(entry);
    await command;
    this.#entries.delete(entry);
    this.#ended += 1;
  }
}
