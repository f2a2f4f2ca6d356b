/** Makes the index entries of a collection match its records. Each change is a transaction, so writers may run beside it. */
import { isCollectionError, isKvError } from '../base/errors.ts';
import { holderIn, idIn, keyOf, prefixOf } from '../format/keys.ts';
import type { CatalogCollection } from '../store/catalog.ts';
import type { Row } from '../store/pages.ts';
import type { Problem } from '../store/part.ts';
import type { Store } from '../store/store.ts';
import { transact } from '../store/transact.ts';
import type { Item } from './declaration.ts';
import { entriesIn, type IndexEntry, type Table } from './table.ts';
import { type Reindexed, RecordWriter } from './writes.ts';

/** A problem that only a change of the record can solve. */
export interface Obstacle {
  readonly problem: Problem;
  readonly cause: unknown;
}

export interface Mended {
  /** The number of entries that were written or removed. */
  readonly repaired: number;
  readonly obstacles: readonly Obstacle[];
}

const untouched: Mended = { repaired: 0, obstacles: [] };

/** Mends one record or one entry, whatever damage it has. Plain reads come first, because most rows need no transaction. */
export async function mendFully(store: Store, table: Table, target: CatalogCollection, row: Row): Promise<Mended> {
  if (!row.key.startsWith(prefixOf(table.name))) return await mendEntry(store, table, row);
  const [id, listed] = [idIn(row.key), entriesIn(row.value)];
  const record = await table.decode(id, row.value).catch(() => undefined);
  if (record !== undefined && isSame(listed, () => table.entriesOf(target, record, row.value))) {
    const entries = await Promise.all(listed.map((each) => store.keyspace.getEntry(each)));
    const isWhole = entries.every(
      (each) => each.found && holderIn(each.value) === id && each.expiresAt === row.expiresAt,
    );
    if (isWhole) return untouched;
  }
  return await reindex(store, table, id, false);
}

/** Mends a record that lists other entries than it must have. It trusts that the listed entries exist, so any other record costs no call. */
export async function mendIfDifferent(
  store: Store,
  table: Table,
  target: CatalogCollection,
  row: Row,
): Promise<Mended> {
  const isLeftToRemoval = (key: string): boolean =>
    target.removing === true && table.indexOfEntry(target, key) === undefined;
  const [id, listed] = [idIn(row.key), entriesIn(row.value).filter((key) => !isLeftToRemoval(key))];
  let record: Item;
  try {
    record = await table.decode(id, row.value);
  } catch (cause) {
    return unreadable(table, id, cause);
  }
  if (isSame(listed, () => table.entriesOf(target, record, row.value, true))) return untouched;
  return await reindex(store, table, id, true);
}

/**
 * Returns the indexes that must not serve because of a faulty record. If the record's values in an index are unknown, that
 * index serves as long as the record has kept its place in it, and is not unique.
 * @param value the stored record
 */
export async function heldBackBy(
  { id, index: duplicated }: Problem,
  table: Table,
  { indexes }: CatalogCollection,
  value: unknown,
): Promise<string[]> {
  if (duplicated !== undefined) return [duplicated];
  const held: string[] = [];
  for (const [index, stored] of Object.entries(indexes)) {
    const listed = table.listedEntry(index, stored, value);
    const isHeld = await table
      .decode(id, value)
      .then((record) => table.entryKey(index, stored, record, value) !== listed)
      .catch(() => stored.unique || (listed === undefined && stored.readyUntil === undefined));
    if (isHeld) held.push(index);
  }
  return held;
}

/** Returns false if the entries cannot be computed. A transaction then finds the cause, with the present catalog. */
function isSame(listed: readonly string[], compute: () => readonly IndexEntry[]): boolean {
  try {
    const wanted = compute();
    return wanted.length === listed.length && wanted.every((entry) => listed.includes(entry.key));
  } catch {
    return false;
  }
}

/** Checks one index entry. It skips an entry that its record lists, because the pass checks it with that record. */
async function mendEntry(store: Store, table: Table, { key, value }: Row): Promise<Mended> {
  const id = holderIn(value);
  if (id !== undefined && entriesIn(await store.keyspace.get(keyOf(table.name, id))).includes(key)) return untouched;
  const isFree = await transact(store, (attempt) => new RecordWriter(table, attempt).removeIfStray(key));
  return { repaired: Number(isFree), obstacles: [] };
}

async function reindex(store: Store, table: Table, id: string, keepsForeign: boolean): Promise<Mended> {
  const collection = table.name;
  let result: Reindexed;
  try {
    result = await transact(store, (attempt) => new RecordWriter(table, attempt).reindex(id, keepsForeign));
  } catch (cause) {
    return unreadable(table, id, cause);
  }
  const obstacles = result.duplicates.map(({ index, holder }): Obstacle => {
    const problem = { type: 'missing', collection, id, index, duplicateOf: holder } as const;
    return { problem, cause: table.duplicate(index, holder) };
  });
  return { repaired: result.repaired, obstacles };
}

/** @throws the cause, if it is no fault of the record */
function unreadable({ name: collection }: Table, id: string, cause: unknown): Mended {
  if (isKvError(cause) || isCollectionError(cause, 'CONTENDED') || isCollectionError(cause, 'OUTDATED')) throw cause;
  return { repaired: 0, obstacles: [{ problem: { type: 'unreadable', collection, id }, cause }] };
}
