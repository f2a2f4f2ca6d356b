/**
 * Counts the asynchronous reads in progress, so that closing can wait for them. If a file were closed during a read,
 * the next opened file could reuse its descriptor, and the read would continue in that file.
 */

export class ReadsUnderWay {
  /** Resolves when `stop` is called, to wake reads that wait for something else. */
  readonly stopping: Promise<void>;
  #stop: () => void = () => undefined;
  #count = 0;
  #ended: () => void = () => undefined;

  constructor() {
    this.stopping = new Promise((resolve) => (this.#stop = resolve));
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
    this.#stop();
    if (this.#count > 0) await new Promise<void>((resolve) => (this.#ended = resolve));
  }
}
