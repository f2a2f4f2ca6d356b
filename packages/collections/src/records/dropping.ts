/**
 * Drops indexes, and removes their entries in the background. No write adds such an entry after the catalog has changed,
 * so one scan finds all of them. That scan stores no progress, because a removed entry is not found again.
 */
import { CollectionError } from '../base/errors.ts';
import { entriesPrefixOf, indexPrefixOf, prefixOf, removalLockKey } from '../format/keys.ts';
import { afterAll } from '../format/tuples.ts';
import { BackgroundWork } from '../store/background-work.ts';
import type { CatalogCollection } from '../store/catalog.ts';
import { allRows } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import { transact } from '../store/transact.ts';
import { withoutIndex } from './catalog-entry.ts';
import { concurrency, underLock } from './pass.ts';
import type { Table } from './table.ts';
import { RecordWriter } from './writes.ts';

export class Dropping {
  readonly removal: BackgroundWork;
  readonly #store: Store;
  readonly #table: Table;

  constructor(store: Store, table: Table) {
    this.#store = store;
    this.#table = table;
    // The removal has its own lock, so that a new index need not wait for it.
    const step = (): Promise<void> => underLock(store, removalLockKey(table.name), (_, lost) => this.#remove(lost));
    this.removal = new BackgroundWork(store, () => this.#pending() !== undefined, step);
  }

  /** Returns false if the collection has no such index. @throws CollectionError INVALID_ARGUMENT, OUTDATED */
  async drop(index: string): Promise<boolean> {
    const [table, { name: collection }] = [this.#table, this.#table];
    if (table.declared.indexes.has(index)) {
      const message = `this program declares index ${index} of ${collection}: remove it from the declaration first`;
      throw new CollectionError('INVALID_ARGUMENT', message, { collection, index });
    }
    let isFound = false;
    await this.#store.catalog.change((parts) => {
      const stored = table.in({ parts });
      isFound = Object.hasOwn(stored.indexes, index);
      return isFound ? { ...parts, [collection]: withoutIndex(stored, index) } : parts;
    });
    this.removal.start();
    return isFound;
  }

  #pending(): CatalogCollection | undefined {
    const stored = this.#table.ofOwnVersion(this.#store.catalog.state);
    return stored?.removing === true ? stored : undefined;
  }

  async #remove(lost: AbortSignal): Promise<void> {
    const [store, table, stored] = [this.#store, this.#table, this.#pending()];
    if (stored === undefined) return;
    const catalog = store.catalog.state;
    const remove = (key: string): Promise<boolean> =>
      transact(store, (attempt) => new RecordWriter(table, attempt).removeIfStray(key));
    for (const range of rangesBesideIndexes(table.name, stored)) {
      for await (const rows of allRows(store, { range, values: false })) {
        for (let at = 0; at < rows.length; at += concurrency) {
          if (lost.aborted || store.closed.aborted || this.#pending() === undefined) return;
          await Promise.all(rows.slice(at, at + concurrency).map(({ key }) => remove(key)));
        }
      }
    }
    // If the catalog has changed meanwhile, another index may have been dropped, and the next scan finds its entries.
    await store.catalog.changeIf(catalog, { ...catalog.parts, [table.name]: { ...stored, removing: undefined } });
  }
}

/** Returns the ranges of the collection's entries that belong to none of its indexes. */
function rangesBesideIndexes(collection: string, { indexes }: CatalogCollection): { gt: string; lt: string }[] {
  const prefixes = Object.entries(indexes).map(([index, { since }]) => indexPrefixOf(collection, index, since));
  let gt = entriesPrefixOf(collection);
  return [...prefixes.sort(), prefixOf(collection)].map((lt) => {
    const range = { gt, lt };
    gt = lt + afterAll;
    return range;
  });
}
