/** Work that the catalog asks for. Any program may do it, so it continues after a crash. */
import { isCollectionError, isKvError } from '../base/errors.ts';
import type { Store } from './store.ts';

export class BackgroundWork {
  /** The error that ended the last run. */
  failure: unknown;
  readonly #store: Store;
  readonly #isPending: () => boolean;
  readonly #step: () => Promise<void>;
  #running: Promise<void> | undefined;

  /** @param step is called until the work is no longer pending, and again after each transient failure */
  constructor(store: Store, isPending: () => boolean, step: () => Promise<void>) {
    this.#store = store;
    this.#isPending = isPending;
    this.#step = step;
    this.start();
    // Another program or a restore may ask for the work later.
    store.catalog.listeners.add(() => this.start());
  }

  /** Starts the work if it is pending, and reports its failure. */
  start(): void {
    if (this.#running !== undefined || !this.#isPending()) return;
    this.finish().catch((error: unknown) => this.#store.closed.aborted || this.#store.report(error));
  }

  /** Starts the work unless it is running, and waits until it is done or the database is closed. @throws what a step throws */
  finish(): Promise<void> {
    return (this.#running ??= this.#persist().finally(() => (this.#running = undefined)));
  }

  /** Waits for the present run, if there is one. It never throws. */
  async ended(): Promise<void> {
    await this.#running?.catch(() => undefined);
  }

  async #persist(): Promise<void> {
    const { closed } = this.#store;
    this.failure = await this.#store.persist(closed, async (): Promise<unknown> => {
      try {
        while (this.#isPending() && !closed.aborted) await this.#step();
        return undefined;
      } catch (error) {
        if (isTransient(error)) throw error;
        return error;
      }
    });
    if (this.failure !== undefined) throw this.failure as Error;
  }
}

function isTransient(error: unknown): boolean {
  return isKvError(error) ? error.retryable : isCollectionError(error, 'CONTENDED');
}
