/** Compares the records of a collection with its indexes. */
import { isKvError } from '../base/errors.ts';
import { entriesPrefixOf, holderIn, idIn, indexIn, keyOf, prefixOf } from '../format/keys.ts';
import type { CatalogCollection } from '../store/catalog.ts';
import { allRows } from '../store/pages.ts';
import type { Problem } from '../store/part.ts';
import type { Store } from '../store/store.ts';
import { transact } from '../store/transact.ts';
import type { IndexEntry, Table } from './table.ts';

type Read = (key: string) => Promise<unknown>;
type Check = (read: Read, stored: CatalogCollection) => Promise<Problem[]>;

/** Plain reads find possible problems. A transaction confirms each, because another program may have written between two reads. */
export async function verify(store: Store, table: Table): Promise<Problem[]> {
  const { name: collection } = table;
  const catalog = table.in(await store.catalog.load());
  const confirmed = async (check: Check): Promise<Problem[]> => {
    if ((await check((key) => store.keyspace.get(key), catalog)).length === 0) return [];
    return await transact(store, (attempt) =>
      check(async (key) => (await attempt.read(key))?.value, table.in(attempt.catalog())),
    );
  };

  /** Returns undefined if the record is unreadable. */
  const entriesOf = async (read: Read, stored: CatalogCollection, id: string): Promise<IndexEntry[] | undefined> => {
    try {
      const value = await read(keyOf(collection, id));
      return value === undefined ? [] : table.entriesOf(stored, await table.decode(id, value), value);
    } catch (error) {
      if (isKvError(error)) throw error;
      return undefined;
    }
  };
  const ofRecord =
    (id: string): Check =>
    async (read, stored) => {
      const entries = await entriesOf(read, stored, id);
      if (entries === undefined) return [{ type: 'unreadable', collection, id }];
      const complete = entries.filter(({ index }) => stored.indexes[index]?.ready);
      const problemsOf = async ({ key, index }: IndexEntry): Promise<Problem[]> => {
        const holder = holderIn(await read(key));
        if (holder === id) return [];
        const isHeld =
          holder !== undefined && (await entriesOf(read, stored, holder))?.some((entry) => entry.key === key);
        return [{ type: 'missing', collection, id, index, ...(isHeld === true && { duplicateOf: holder }) }];
      };
      return (await Promise.all(complete.map(problemsOf))).flat();
    };
  const ofEntry =
    (key: string): Check =>
    async (read, stored) => {
      const id = holderIn(await read(key));
      if (id === undefined) return [];
      const isStray = (await entriesOf(read, stored, id))?.every((entry) => entry.key !== key) === true;
      return isStray ? [{ type: 'stray', collection, id, index: indexIn(key) }] : [];
    };

  const problems: Problem[] = [];
  const checkAll = async (prefix: string, checkOf: (key: string) => Check): Promise<void> => {
    for await (const rows of allRows(store, { prefix, values: false })) {
      problems.push(...(await Promise.all(rows.map(({ key }) => confirmed(checkOf(key))))).flat());
    }
  };
  await checkAll(prefixOf(collection), (key) => ofRecord(idIn(key)));
  await checkAll(entriesPrefixOf(collection), ofEntry);
  return problems;
}
