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
  /** Called just before the store is asked to write. A failure before this call means that the store is unchanged. */
  onWrite?(): void;
  /**
   * True once the caller has its result. The write's promise may then never settle, but the store is still offered this record
   * or a newer one.
   */
  isAnswered(): boolean;
}

export interface QueuedStore<Item> {
  /** Stores the record unless the store has a newer one. Resolves to the previously stored version, or to '' if there was no record. */
  storeNewest(record: Item, onWrite: () => void): Promise<string>;
  /** Probes the store with a write that changes nothing and contains no value of a waiting caller. Never rejects. */
  isWritable(): Promise<boolean>;
}

interface Waiting<Item> {
  readonly record: Item;
  readonly writer: Writer;
  /** Called with the previously stored version and the version that was offered to the store. */
  readonly resolve: (versions: readonly [string, string]) => void;
  readonly reject: (error: unknown) => void;
}

export class WriteQueue<Item extends Versioned> {
  readonly #store: QueuedStore<Item>;
  readonly #onIdle: () => void;
  /** The writes that wait for the write in progress, sorted by version. */
  #next: Waiting<Item>[] = [];
  #isRunning = false;
  /**
   * True from a failed probe until the next successful write. Probing after every failure would make calls take twice as long to
   * fail.
   */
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

  /** Runs one write at a time. It waits even for a write that has timed out, because that write could still overwrite a later one. */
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
        // The store holds the newer record although it reported a failure for it. That record may not be durable, so fail this write too
        // instead of reporting it as superseded.
        if (before === refused?.version) throw refused.error;
        this.#refusesAll = false;
        for (const { resolve } of [...merged, newest]) resolve([before, record.version]);
        return;
      } catch (error) {
        refused = { version: record.version, error };
        newest.reject(error);
        forgetAnswered(merged);
        // A failure before the store was asked to write does not depend on the value, so it fails all merged writes. Probe the store
        // only if several writes remain, because trying a single write costs no more than a probe.
        if (wasOffered && merged.length > 1) this.#refusesAll ||= !(await this.#store.isWritable());
        if (!wasOffered || this.#refusesAll) for (const { reject } of merged.splice(0)) reject(error);
      }
    }
  }
}

/** Drops the answered writes at the front of the queue, except the last, so that a hanging or failing store does not leak memory. */
function forgetAnswered(waiting: Waiting<unknown>[]): void {
  const open = waiting.findIndex(({ writer }) => !writer.isAnswered());
  waiting.splice(0, (open < 0 ? waiting.length : open) - 1);
}
