/**
 * Keeps the writes of each key in the order of their calls. The client does so for its own calls, but a deletion of Keyv reads before it
 * writes. So a deletion waits for all earlier writes of its key, and later writes wait for it.
 */

interface Pending {
  /** Resolves when all writes of the key so far have ended. */
  readonly all: Promise<unknown>;
  /** Resolves when the last deletion has ended. Undefined if there was no deletion. */
  readonly deletion: Promise<unknown> | undefined;
}

export class WriteOrder {
  readonly #pending = new Map<string, Pending>();

  /** Resolves when the writes that are under way have ended. */
  async settled(): Promise<void> {
    await Promise.all([...this.#pending.values()].map(({ all }) => all));
  }

  async run<Result>(key: string, kind: 'set' | 'delete', write: () => Promise<Result>): Promise<Result> {
    const before = this.#pending.get(key);
    let end!: () => void;
    const ended = new Promise<void>((resolve) => (end = resolve));
    const all = before === undefined ? ended : before.all.then(() => ended);
    const pending = { all, deletion: kind === 'delete' ? ended : before?.deletion };
    this.#pending.set(key, pending);
    void all.then(() => this.#pending.get(key) === pending && this.#pending.delete(key));
    try {
      const earlier = kind === 'delete' ? before?.all : before?.deletion;
      if (earlier !== undefined) await earlier;
      return await write();
    } finally {
      end();
    }
  }
}
