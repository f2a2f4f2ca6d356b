/** Finds records through an index. A scan is no snapshot, so each entry is compared with its record. */
import { checkOptions } from '../base/checks.ts';
import { CollectionError, isCollectionError } from '../base/errors.ts';
import { holderIn, IndexKeys, keyOf } from '../format/keys.ts';
import type { Attempt } from '../store/attempt.ts';
import type { CatalogIndex, CatalogState } from '../store/catalog.ts';
import { allItems, readPage, type Row } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import { type Item, listOf } from './declaration.ts';
import type { Backfill } from './backfill.ts';
import type { IndexSample } from './index-sample.ts';
import { Skipped } from './skipped.ts';
import type { Table } from './table.ts';
import type { ListOptions, QueryOptions, RecordPage } from './types.ts';

export class IndexReader {
  readonly #store: Store;
  readonly #table: Table;
  readonly #backfill: Backfill;
  readonly #sample: IndexSample;
  readonly #name: string;

  constructor(store: Store, table: Table, backfill: Backfill, sample: IndexSample, name: string) {
    this.#store = store;
    this.#table = table;
    this.#backfill = backfill;
    this.#sample = sample;
    this.#name = name;
  }

  page(equal: unknown, options: QueryOptions<unknown> = {}): Promise<RecordPage<Item>> {
    return this.#store.asOneCall(() => this.#page(equal, options, Skipped.ofPage(this.#store, this.#table)));
  }

  list(equal: unknown, given: ListOptions & QueryOptions<unknown> = {}): AsyncGenerator<Item, void> {
    checkOptions(given, ['order', 'range', 'onUnreadable']);
    const { onUnreadable, ...options } = given;
    const skipped = Skipped.ofIterator('a list', this.#table, onUnreadable);
    return allItems((cursor) => this.#page(equal, { ...options, cursor }, skipped()));
  }

  get(equal: unknown): Promise<Item | undefined> {
    return this.#store.asOneCall(async () => {
      const [index, key] = await this.#uniqueKey(equal);
      const value = await this.#store.keyspace.get(key);
      return (await this.#recordsOf(index, [{ key, value }]))[0];
    });
  }

  /** The commit checks the index entry, or that the entry is still absent. */
  async getWithin(attempt: Attempt, equal: unknown): Promise<Item | undefined> {
    const [index, key] = await this.#uniqueKey(equal);
    this.#checkServes(index, attempt.catalog());
    const id = holderIn((await attempt.read(key))?.value);
    if (id === undefined) return undefined;
    const found = await attempt.read(keyOf(this.#table.name, id));
    const record = found && (await this.#table.decode(id, found.value));
    return record && this.#table.entryKey(this.#name, index, record, found?.value) === key ? record : undefined;
  }

  async #page(equal: unknown, given: QueryOptions<unknown>, skipped: Skipped): Promise<RecordPage<Item>> {
    checkOptions(given, ['order', 'limit', 'cursor', 'range']);
    const { range = {}, ...options } = given;
    const index = await this.#usable();
    const bounds = this.#keysOf(index).bounds(this.#checked(index, equal), range);
    return skipped.in(await readPage(this.#store, bounds, options, (rows) => this.#recordsOf(index, rows, skipped)));
  }

  /** @throws CollectionError INDEX_NOT_READY, OUTDATED */
  async #usable(): Promise<CatalogIndex> {
    const index = await this.#backfill.ready(this.#name);
    try {
      await this.#sample.check(this.#name);
    } catch (error) {
      if (!isCollectionError(error, 'INDEX_NOT_READY')) throw error;
      // A running pass corrects the entries of the records that earlier programs could not read.
      await this.#backfill.pause();
      await this.#sample.check(this.#name);
    }
    return index;
  }

  async #uniqueKey(equal: unknown): Promise<[CatalogIndex, string]> {
    const index = await this.#usable();
    if (!index.unique) throw this.#refusal('is not unique: use page');
    const values = this.#checked(index, equal);
    if (values.length < (index.fields?.length ?? 1)) throw this.#refusal('needs a value for each of its fields in get');
    return [index, this.#keysOf(index).beginning(values)];
  }

  /**
   * Also reads a guard key, to notice a dropped index, a higher collection version or a restore. Each may have removed index
   * entries before the scan reached them.
   * @param skipped takes the unreadable records. Without it, such a record fails the call.
   */
  async #recordsOf(
    index: CatalogIndex,
    rows: readonly Pick<Row, 'key' | 'value'>[],
    skipped?: Skipped,
  ): Promise<Item[]> {
    const [table, { keyspace, catalog }] = [this.#table, this.#store];
    const matching = async (key: string, id: string | undefined): Promise<Item[]> => {
      const stored = id === undefined ? undefined : await keyspace.get(keyOf(table.name, id));
      if (id === undefined || stored === undefined) return [];
      try {
        const record = await table.decode(id, stored);
        return table.entryKey(this.#name, index, record, stored) === key ? [record] : [];
      } catch (error) {
        if (skipped === undefined) throw error;
        return skipped.add(id, error);
      }
    };
    const [present, ...found] = await Promise.all([
      catalog.refresh(this.#store.nextLane()),
      ...rows.map(({ key, value }) => matching(key, holderIn(value))),
    ]);
    this.#checkServes(index, present);
    return found.flat();
  }

  /** @throws CollectionError INDEX_NOT_READY, OUTDATED */
  #checkServes({ since }: CatalogIndex, catalog: CatalogState): void {
    if (this.#backfill.complete(catalog, this.#name).since === since) return;
    const [collection, index] = [this.#table.name, this.#name];
    const message = `index ${index} of ${collection} was replaced or restored during the query: repeat the query`;
    throw new CollectionError('INDEX_NOT_READY', message, { collection, index });
  }

  #keysOf(index: CatalogIndex): IndexKeys {
    return new IndexKeys(this.#table.name, this.#name, index);
  }

  #checked({ fields }: CatalogIndex, equal: unknown): readonly unknown[] {
    const values = listOf(equal);
    if (values.length > 0 && (values[0] ?? null) === null)
      throw this.#refusal(
        'omits records whose first value is missing, so the first value must not be null or undefined',
      );
    if (fields !== null && values.length > fields.length)
      throw this.#refusal(`has only the fields ${fields.join(', ')}`);
    return values;
  }

  #refusal(why: string): CollectionError {
    const [collection, index] = [this.#table.name, this.#name];
    return new CollectionError('INVALID_ARGUMENT', `index ${index} of ${collection} ${why}`, { collection, index });
  }
}
