/**
 * Orders the writes of one key to a store that has only `set`. One write is in progress, and all that arrive meanwhile
 * are merged into the next: only their newest record is stored. So a slow store is at most two writes behind. If the
 * store refuses that record, its value may be the cause, so the next older one is tried, unless the store refuses every write.
 */

export interface Versioned {
  /** A newer record has a greater text. */
  readonly version: string;
}

/** The call that a write belongs to. */
export interface Writer {
  /** Called before the store is asked to write. An earlier failure has changed nothing. */
  onWrite?(): void;
  /** Once this is true, the promise of the write may never settle. The store is still offered the record, or a newer one. */
  isAnswered(): boolean;
}

export interface QueuedStore<Item> {
  /** Stores the record unless the store has a newer one. Resolves to the version that it had before, or to empty text. */
  storeNewest(record: Item, onWrite: () => void): Promise<string>;
  /** Tries a write that changes nothing, and that no caller's value is part of. Never rejects. */
  isWritable(): Promise<boolean>;
}

interface Waiting<Item> {
  readonly record: Item;
  readonly writer: Writer;
  /** Gets the versions of the record that the store had, and of the one that it was offered. */
  readonly resolve: (versions: readonly [string, string]) => void;
  readonly reject: (error: unknown) => void;
}

export class WriteQueue<Item extends Versioned> {
  readonly #store: QueuedStore<Item>;
  readonly #onIdle: () => void;
  /** Sorted by version. */
  #next: Waiting<Item>[] = [];
  #isRunning = false;
  /** True from a failed probe to the next successful write. More probes would double the time in which calls fail. */
  #refusesAll = false;

  constructor(store: QueuedStore<Item>, onIdle: () => void) {
    this.#store = store;
    this.#onIdle = onIdle;
  }

  /**
   * Resolves to the version that the store would hold after this write if each write were made alone. So a write is not
   * superseded by a later one that it was merged with.
   */
  async add(record: Item, writer: Writer): Promise<string> {
    const next = this.#next;
    const place = next.findLastIndex((each) => each.record.version <= record.version) + 1;
    const written = new Promise<readonly [string, string]>((resolve, reject) => {
      next.splice(place, 0, { record, writer, resolve, reject });
    });
    const newest = (next.at(-1)?.record ?? record).version;
    forgetAnswered(next);
    if (!this.#isRunning) void this.#run();
    const [before, offered] = await written;
    const version = offered < newest ? offered : newest;
    return before > version ? before : version;
  }

  /** A write waits even for one that has timed out, because that one could still overwrite it. */
  async #run(): Promise<void> {
    this.#isRunning = true;
    while (this.#next.length > 0) await this.#storeNewest(this.#next.splice(0));
    this.#isRunning = false;
    this.#onIdle();
  }

  async #storeNewest(merged: Waiting<Item>[]): Promise<void> {
    let refused: { readonly version: string; readonly error: unknown } | undefined;
    for (let newest = merged.pop(); newest !== undefined; newest = merged.pop()) {
      const { record, writer } = newest;
      let wasOffered = false;
      try {
        const before = await this.#store.storeNewest(record, () => {
          wasOffered = true;
          writer.onWrite?.();
        });
        // The store has taken that record and still failed. So its value was not the cause, and it may not be durable.
        if (before === refused?.version) throw refused.error;
        this.#refusesAll = false;
        for (const { resolve } of [...merged, newest]) resolve([before, record.version]);
        return;
      } catch (error) {
        refused = { version: record.version, error };
        newest.reject(error);
        forgetAnswered(merged);
        // A store that fails before it sees the record would fail for the others too. For one write, a probe saves nothing.
        if (wasOffered && merged.length > 1) this.#refusesAll ||= !(await this.#store.isWritable());
        if (!wasOffered || this.#refusesAll) for (const { reject } of merged.splice(0)) reject(error);
      }
    }
  }
}

/** A store that hangs or fails must not keep every call and its value. Of the oldest answered writes, only the last stays. */
function forgetAnswered(waiting: Waiting<unknown>[]): void {
  const open = waiting.findIndex(({ writer }) => !writer.isAnswered());
  waiting.splice(0, (open < 0 ? waiting.length : open) - 1);
}
