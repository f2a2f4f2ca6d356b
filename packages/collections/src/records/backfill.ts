/**
 * Updates the index entries of all records to match the catalog, after an index was added or the version was raised.
 * Every write since that change maintains the new indexes itself, so one pass over the records completes them.
 */
import { CollectionError, messageOf, quote } from '../base/errors.ts';
import { waitFor } from '../base/ports.ts';
import { afterCollection, fillKey, fillLockKey, prefixOf } from '../format/keys.ts';
import { BackgroundWork } from '../store/background-work.ts';
import type { CatalogCollection, CatalogIndex, CatalogState } from '../store/catalog.ts';
import type { Row } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import { heldBackBy, type Mended, mendIfDifferent } from './mending.ts';
import { pass, underLock } from './pass.ts';
import type { Table } from './table.ts';

/** The most records that an error names. */
const maxNamed = 20;
/** Storing the progress costs about as much as checking a page in which nothing differs. */
const pagesBetweenSaves = 20;

export class Backfill {
  readonly #store: Store;
  readonly #table: Table;
  readonly #work: BackgroundWork;

  constructor(store: Store, table: Table) {
    this.#store = store;
    this.#table = table;
    const step = (): Promise<void> => underLock(store, fillLockKey(table.name), (_, lost) => this.#pass(lost));
    this.#work = new BackgroundWork(store, () => this.#pending() !== undefined, step);
  }

  /** Starts a pass unless one is running, and waits until nothing is left to fill. @throws CollectionError INDEX_NOT_READY */
  async fill(): Promise<void> {
    await this.#work.finish();
    if (this.#store.closed.aborted && this.#pending() !== undefined) {
      throw new CollectionError('INDEX_NOT_READY', 'the database was closed', { collection: this.#table.name });
    }
  }

  ended(): Promise<void> {
    return this.#work.ended();
  }

  /** Waits for a running pass, but at most for the database's timeout. @param sooner ends the wait too */
  async pause(...sooner: Promise<void>[]): Promise<void> {
    const { retryPorts, timeoutMs } = this.#store;
    await waitFor(retryPorts, Promise.race([this.ended(), ...sooner]), timeoutMs);
  }

  /** Returns an index once it is complete. @throws CollectionError INDEX_NOT_READY after the database's timeout, OUTDATED */
  async ready(index: string): Promise<CatalogIndex> {
    const { catalog } = this.#store;
    try {
      return this.complete(catalog.state, index);
    } catch {
      // Another program may have completed or dropped the index, while a pass of this one still runs.
      const { promise: decided, resolve } = Promise.withResolvers<void>();
      const listener = (): void => void (this.#isAwaited(index) || resolve());
      catalog.listeners.add(listener);
      try {
        await catalog.load();
        if (this.#isAwaited(index)) await this.pause(decided).then(() => catalog.load());
      } finally {
        catalog.listeners.delete(listener);
      }
      return this.complete(catalog.state, index);
    }
  }

  /** Returns the index if it is complete in this catalog. @throws CollectionError INDEX_NOT_READY, OUTDATED */
  complete(catalog: CatalogState, index: string): CatalogIndex {
    const stored = this.#table.indexIn(catalog, index);
    if (stored.ready) return stored;
    const [{ name: collection }, { failure }] = [this.#table, this.#work];
    const why = failure === undefined ? 'it is still being filled' : messageOf(failure);
    throw new CollectionError('INDEX_NOT_READY', `index ${index} of ${collection} is not ready: ${why}`, {
      collection,
      index,
    });
  }

  #isAwaited(index: string): boolean {
    return this.#table.ofOwnVersion(this.#store.catalog.state)?.indexes[index]?.ready === false;
  }

  /** Returns the collection if this program should fill its new indexes. It should not if only other programs declare them. */
  #pending(): CatalogCollection | undefined {
    const stored = this.#table.ofOwnVersion(this.#store.catalog.state);
    if (stored === undefined || stored.filled) return undefined;
    const incomplete = incompleteIn(stored);
    const isOwn = (index: string): boolean => this.#table.declares(index, stored.indexes[index]);
    return incomplete.length === 0 || incomplete.some(isOwn) ? stored : undefined;
  }

  /**
   * Marks the indexes as ready that no faulty record holds back. The collection is filled only once no record is faulty,
   * so each later program checks those records again.
   */
  async #pass(lost: AbortSignal): Promise<void> {
    const [store, table, target] = [this.#store, this.#table, this.#pending()];
    if (target === undefined) return;
    const { name: collection } = table;
    const [incomplete, heldBack] = [incompleteIn(target), new Set<string>()];
    const unchecked = Object.entries(target.indexes).filter(
      ([, each]) => !each.ready || each.readyUntil === target.version,
    );
    const mend = async (row: Row): Promise<Mended> => {
      const mended = await mendIfDifferent(store, table, target, row);
      for (const { problem } of mended.obstacles) {
        for (const index of await heldBackBy(problem, table, target, row.value)) heldBack.add(index);
      }
      return mended;
    };
    const key = fillKey(collection);
    const { obstacles, version } = await pass(store, lost, {
      range: { gt: prefixOf(collection), lt: afterCollection(collection) },
      mend,
      key,
      ttlMs: 0,
      revision: target.revision,
      pagesBetweenSaves,
      maxObstacles: maxNamed,
      mustGoOn: () => unchecked.some(([index]) => !heldBack.has(index)),
    });
    if (version === undefined) return;
    const catalog = await store.catalog.load();
    const stored = table.ofOwnVersion(catalog);
    if (stored?.revision !== target.revision) return;
    const completed = incompleteIn(stored).filter((index) => incomplete.includes(index) && !heldBack.has(index));
    const indexes = Object.entries(stored.indexes).map(
      ([index, each]) => [index, completed.includes(index) ? { ...each, ready: true } : each] as const,
    );
    const next = { ...stored, indexes: Object.fromEntries(indexes), filled: obstacles.length === 0 };
    if (next.filled || completed.length > 0) {
      const isStored = await store.catalog.changeIf(
        catalog,
        { ...catalog.parts, [collection]: next },
        { key, version },
      );
      if (!isStored || next.filled) return;
    }
    // The records may have been faulty only for an index that was dropped during the pass.
    if (Object.keys(stored.indexes).length < Object.keys(target.indexes).length) return;
    const lines = obstacles.map(({ problem, cause }) => `${quote(problem.id)}: ${messageOf(cause)}`);
    const message = `change or delete these records of ${collection}, and call ready() again:\n${lines.join('\n')}`;
    throw new CollectionError('INDEX_NOT_READY', message, { collection });
  }
}

function incompleteIn({ indexes }: CatalogCollection): string[] {
  return Object.keys(indexes).filter((index) => indexes[index]?.ready === false);
}
