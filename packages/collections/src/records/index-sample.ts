/**
 * Notices that a program computes other index entries than the stored ones, because an index function or the schema has
 * changed without a higher version. Such an index misses records, and a unique one admits duplicates.
 *
 * It compares results, because a minifier changes the source text of a function. Each record lists its entries, so a
 * concurrent write cannot cause a difference.
 */
import { CollectionError } from '../base/errors.ts';
import { holderIn, idIn, IndexKeys, keyOf, prefixOf } from '../format/keys.ts';
import type { CatalogIndex } from '../store/catalog.ts';
import { readPage, type Row } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import type { Table } from './table.ts';

type Sampled = Pick<Row, 'key' | 'value'>;

/** A larger sample finds rarer differences, but slows the first call that uses an index. */
const [recordsAtEachEnd, entriesOfEachIndex] = [50, 16];

export class IndexSample {
  readonly #store: Store;
  readonly #table: Table;
  /** The indexes that differed in the last sample. Undefined until a sample is complete. */
  #differing: ReadonlySet<string> | undefined;
  #running: Promise<ReadonlySet<string>> | undefined;

  constructor(store: Store, table: Table) {
    this.#store = store;
    this.#table = table;
  }

  /**
   * The first call takes the sample, so a program pays only for the collections whose indexes it uses.
   * An index that has differed is sampled again, because any program may have repaired it.
   * @throws CollectionError INDEX_NOT_READY; KvError
   */
  async check(index: string): Promise<void> {
    if (this.#differing?.has(index) === false || !(await this.#compareOnce()).has(index)) return;
    const collection = this.#table.name;
    const found = `the stored entries of index ${index} of ${collection} differ from those that this program computes`;
    const advice =
      'after a change of its function or of the schema, raise the version of the collection or call repair()';
    throw new CollectionError('INDEX_NOT_READY', `${found}: ${advice}`, { collection, index });
  }

  #compareOnce(): Promise<ReadonlySet<string>> {
    return (this.#running ??= this.#compareWithPresentCatalog()
      .then((differing) => (this.#differing = differing))
      .finally(() => (this.#running = undefined)));
  }

  /** A higher version or a restore also changes the entries, and this program may not know of it yet. */
  async #compareWithPresentCatalog(): Promise<ReadonlySet<string>> {
    const { catalog } = this.#store;
    for (;;) {
      const { version } = catalog.state;
      const differing = await this.#compare();
      if (differing.size === 0 || (await catalog.load()).version === version) return differing;
    }
  }

  async #compare(): Promise<ReadonlySet<string>> {
    const table = this.#table;
    const stored = table.ofOwnVersion(this.#store.catalog.state);
    const differing = new Set<string>();
    if (stored === undefined) return differing;
    // Check only complete indexes. Filling an incomplete index gives each record the entry that this program computes.
    const indexes = Object.entries(stored.indexes).filter(([index, each]) => each.ready && table.declares(index, each));
    if (indexes.length === 0) return differing;
    for (const row of await this.#records(indexes)) {
      for (const index of await this.#differingIn(row, indexes)) differing.add(index);
    }
    return differing;
  }

  /** Returns the first and the last records. It adds those of each index's first entries, because an index may have few records. */
  async #records(indexes: readonly [string, CatalogIndex][]): Promise<Sampled[]> {
    const [store, { name }] = [this.#store, this.#table];
    const read = async (prefix: string, order: 'ascending' | 'descending', limit: number): Promise<Row[]> =>
      (await readPage(store, { prefix }, { order, limit }, (rows) => rows)).items;
    const first = await read(prefixOf(name), 'ascending', recordsAtEachEnd);
    if (first.length < recordsAtEachEnd) return first;
    const holdersOf = async ([index, stored]: [string, CatalogIndex]): Promise<Sampled[]> => {
      const entries = await read(new IndexKeys(name, index, stored).beginning([]), 'ascending', entriesOfEachIndex);
      const keys = entries.flatMap(({ value }) => holderIn(value) ?? []).map((id) => keyOf(name, id));
      return await Promise.all(keys.map(async (key) => ({ key, value: await store.keyspace.get(key) })));
    };
    const more = await Promise.all([read(prefixOf(name), 'descending', recordsAtEachEnd), ...indexes.map(holdersOf)]);
    return [...first, ...more.flat()];
  }

  async #differingIn({ key, value }: Sampled, indexes: readonly [string, CatalogIndex][]): Promise<string[]> {
    const table = this.#table;
    const computed = await table
      .decode(idIn(key), value)
      .then((record) => indexes.map(([index, stored]) => table.entryKey(index, stored, record, value)))
      .catch(() => undefined);
    // An unreadable record says nothing about the indexes, and `repair` leaves its entries as they are.
    if (computed === undefined) return [];
    const differing: string[] = [];
    for (const [at, [index, stored]] of indexes.entries()) {
      const [wanted, listed] = [computed[at], table.listedEntry(index, stored, value)];
      if (listed === wanted) continue;
      // After `repair`, a duplicate record has no entry, because the entry belongs to the other record.
      const mayBeDuplicate = stored.unique && listed === undefined && wanted !== undefined;
      if (!mayBeDuplicate || (await this.#store.keyspace.get(wanted)) === undefined) differing.push(index);
    }
    return differing;
  }
}
