/**
 * Keeps writes in the order of their calls while some of them wait for the disk. A decision about one key may overtake
 * decisions about other keys. Every other write is a fence: it overtakes nothing, and nothing overtakes it. So an empty batch
 * still waits for all earlier writes, and a range deletion still removes them.
 */

/** A write that waits. */
export interface Turn {
  /** Resolves when the writes that it must follow have their place; `undefined`: there are none. Never rejects. */
  readonly earlier: Promise<unknown> | undefined;
  /** To be called once, after `earlier`, when the write has its place or has failed. */
  readonly end: () => void;
}

export class WaitingWrites {
  /** The last fence, until it ends. */
  #fence: Promise<void> | undefined;
  /** The last decision behind that fence for each hash of a key, until it ends. Keys that share a hash merely wait longer. */
  readonly #decisions: Map<number, Promise<void>> = new Map();

  get isEmpty(): boolean {
    return this.#fence === undefined && this.#decisions.size === 0;
  }

  /** Whether a decision about a key with this hash must wait for earlier writes. */
  holdsBack(hash: number): boolean {
    return this.#fence !== undefined || (this.#decisions.size > 0 && this.#decisions.has(hash));
  }

  /** Resolves when all writes that wait now have their place; `undefined`: none waits. */
  all(): Promise<unknown> | undefined {
    return this.isEmpty ? undefined : Promise.all([this.#fence, ...this.#decisions.values()]);
  }

  decision(hash: number): Turn {
    const earlier = this.#decisions.get(hash) ?? this.#fence;
    const { ended, end } = ending(() => {
      if (this.#decisions.get(hash) === ended) this.#decisions.delete(hash);
    });
    this.#decisions.set(hash, ended);
    return { earlier, end };
  }

  fence(): Turn {
    const earlier = this.all();
    const { ended, end } = ending(() => {
      if (this.#fence === ended) this.#fence = undefined;
    });
    this.#decisions.clear();
    this.#fence = ended;
    return { earlier, end };
  }
}

/** `end` calls `forget`, and resolves `ended`. */
function ending(forget: () => void): { readonly ended: Promise<void>; readonly end: () => void } {
  let resolve = (): void => undefined;
  const ended = new Promise<void>((onEnd) => (resolve = onEnd));
  const end = (): void => {
    forget();
    resolve();
  };
  return { ended, end };
}
