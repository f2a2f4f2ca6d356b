/**
 * Orders the writes of one key to a store that has only `set`. One write is in progress, and all that arrive meanwhile
 * are merged into the next: only their newest record is stored. So a slow store is at most two writes behind.
 */

export interface Versioned {
  /** A newer record has a greater text. */
  readonly version: string;
}

/** The call that a write belongs to. */
export interface Writer {
  /** Called before the store is asked to write. An earlier failure has changed nothing. */
  onWrite?(): void;
  /** Once this is true, the promise of the write may never settle. The store still gets the record, or a newer one. */
  isAnswered(): boolean;
}

/** Stores the record unless the store has a newer one. Resolves to the version that it had before, or to empty text. */
export type StoreNewest<Item> = (record: Item, onWrite: () => void) => Promise<string>;

interface Waiting {
  readonly writer: Writer;
  readonly resolve: (before: string) => void;
  readonly reject: (error: unknown) => void;
}

interface MergedWrite<Item> {
  newest: Item;
  readonly waiting: Set<Waiting>;
}

export class WriteQueue<Item extends Versioned> {
  readonly #store: StoreNewest<Item>;
  readonly #onIdle: () => void;
  #next: MergedWrite<Item> | undefined;
  #isRunning = false;

  constructor(store: StoreNewest<Item>, onIdle: () => void) {
    this.#store = store;
    this.#onIdle = onIdle;
  }

  /**
   * Resolves to the version that the store would hold after this write if each write were made alone. So a write is not
   * superseded by a later one that it was merged with.
   */
  async add(record: Item, writer: Writer): Promise<string> {
    const next = (this.#next ??= { newest: record, waiting: new Set() });
    if (record.version > next.newest.version) next.newest = record;
    const { version } = next.newest;
    // A store that hangs must not keep every call and its value in memory.
    for (const oldest of next.waiting) {
      if (!oldest.writer.isAnswered()) break;
      next.waiting.delete(oldest);
    }
    const written = new Promise<string>((resolve, reject) => next.waiting.add({ writer, resolve, reject }));
    if (!this.#isRunning) void this.#run();
    const before = await written;
    return before > version ? before : version;
  }

  /** A write waits even for one that has timed out, because that one could still overwrite it. */
  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#next !== undefined) {
      const { newest, waiting } = this.#next;
      this.#next = undefined;
      try {
        const before = await this.#store(newest, () => waiting.forEach(({ writer }) => writer.onWrite?.()));
        for (const { resolve } of waiting) resolve(before);
      } catch (error) {
        for (const { reject } of waiting) reject(error);
      }
    }
    this.#isRunning = false;
    this.#onIdle();
  }
}
