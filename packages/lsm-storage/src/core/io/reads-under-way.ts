/**
 * Counts the asynchronous reads in progress, so that closing can wait for them. If a file were closed during a read,
 * the next opened file could reuse its descriptor, and the read would continue in that file.
 */

export class ReadsUnderWay {
  /** Wakes the reads that wait in `untilStopping`. */
  readonly #wakers = new Set<() => void>();
  #isStopping = false;
  #count = 0;
  #ended: () => void = () => undefined;

  /**
   * Waits for a promise, or until `stop` is called. `Promise.race` with one lasting promise would keep some memory for
   * every wait.
   */
  untilStopping(awaited: Promise<void>): Promise<void> {
    return new Promise((wake, reject) => {
      if (this.#isStopping) wake();
      this.#wakers.add(wake);
      void awaited.then(wake, reject).then(() => this.#wakers.delete(wake));
    });
  }

  /** Runs a read and counts it until it settles. */
  async during<T>(read: () => Promise<T>): Promise<T> {
    this.#count++;
    try {
      return await read();
    } finally {
      this.#count--;
      if (this.#count === 0) this.#ended();
    }
  }

  /** Signals the reads to stop, and resolves when none is left. No read may start afterwards. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const wake of this.#wakers) wake();
    if (this.#count > 0) await new Promise<void>((resolve) => (this.#ended = resolve));
  }
}
