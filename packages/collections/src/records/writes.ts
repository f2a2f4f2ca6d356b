/** Reads and writes the records of one collection within an attempt. A record and its index entries change together. */
import { CollectionError, quote } from '../base/errors.ts';
import { entryValueOf, holderIn, keyOf } from '../format/keys.ts';
import type { Fields } from '../format/values.ts';
import type { Attempt, Expiry, Found } from '../store/attempt.ts';
import type { CatalogIndex } from '../store/catalog.ts';
import type { Item } from './declaration.ts';
import type { Encoded, IndexEntry, StoredRecord, Table } from './table.ts';

export class RecordWriter {
  readonly #table: Table;
  readonly #attempt: Attempt;

  constructor(table: Table, attempt: Attempt) {
    this.#table = table;
    this.#attempt = attempt;
  }

  async get(id: string): Promise<Item | undefined> {
    const found = await this.#read(id);
    return found && (await this.#table.decode(id, found.value));
  }

  /** @param input as JSON */
  async insert(id: string, input: unknown, expiry: Expiry): Promise<void> {
    const { name: collection } = this.#table;
    const encoded = await this.#table.encode(id, input);
    await this.#attempt.claim(keyOf(collection, id), (stored) => {
      if (stored === undefined) return;
      throw new CollectionError('DUPLICATE', `${collection} has a record ${quote(id)} already`, { collection, id });
    });
    await this.#write(undefined, encoded, expiry);
  }

  async put(id: string, input: unknown, expiry: Expiry): Promise<void> {
    const encoded = await this.#table.encode(id, input);
    await this.#write(await this.#read(id), encoded, expiry);
  }

  /** @param expiry undefined keeps the deadline */
  async patch(id: string, changes: Fields | ((record: Item) => Fields), expiry: Expiry | undefined): Promise<Item> {
    const table = this.#table;
    const names = { collection: table.name, id };
    const before = await this.#read(id);
    if (before === undefined) throw new CollectionError('NOT_FOUND', `${table.name} has no record ${quote(id)}`, names);
    const fields = typeof changes === 'function' ? changes(await table.decode(id, before.value)) : changes;
    if ((fields['id'] ?? id) !== id) {
      const message = 'a patch cannot change an id: delete the record, and insert it with the new one';
      throw new CollectionError('INVALID_ARGUMENT', message, names);
    }
    const encoded = await table.patched(id, before.value, fields);
    await this.#write(before, encoded, expiry ?? before.expiry);
    return encoded.record;
  }

  async delete(id: string): Promise<void> {
    const before = await this.#read(id);
    if (before === undefined) return;
    this.#table.in(this.#attempt.catalog());
    for (const key of entriesIn(before)) await this.#removeEntry(key, id, before);
    this.#attempt.delete(keyOf(this.#table.name, id));
  }

  /** Gives the record the entries that the catalog asks for, and leaves its fields as they are. */
  async reindex(id: string): Promise<void> {
    const before = await this.#read(id);
    if (before === undefined) return;
    const record = await this.#table.decode(id, before.value);
    await this.#write(before, { ...(before.value as StoredRecord), record }, before.expiry);
  }

  #read(id: string): Promise<Found | undefined> {
    return this.#attempt.read(keyOf(this.#table.name, id));
  }

  async #write(before: Found | undefined, { version, fields, record }: Encoded, expiry: Expiry): Promise<void> {
    const [table, attempt, { id }] = [this.#table, this.#attempt, record];
    const collection = table.in(attempt.catalog());
    const wanted = table.entriesOf(collection, record);
    const [old, entries] = [entriesIn(before), wanted.map(({ key }) => key)];
    const keepsDeadline = before?.expiry.expiresAt === expiry.expiresAt && before?.expiry.ttlMs === expiry.ttlMs;
    for (const key of old) if (!entries.includes(key)) await this.#removeEntry(key, id, before);
    for (const entry of wanted) {
      const isOld = old.includes(entry.key);
      if (isOld && keepsDeadline) continue;
      const stored = collection.indexes[entry.index];
      const isMigrating = stored?.ready === false && stored.since < collection.version;
      if (entry.isUnique && isMigrating) await this.#freeIfOutdated(entry, stored, id);
      if (entry.isUnique && !(isOld && (await this.#owns(entry.key, id, before)))) await this.#claim(entry, id);
      attempt.set(entry.key, entryValueOf(id), expiry);
    }
    attempt.set(keyOf(table.name, id), { version, fields, entries } satisfies StoredRecord, expiry);
  }

  async #removeEntry(key: string, id: string, before: Found | undefined): Promise<void> {
    if (await this.#owns(key, id, before)) this.#attempt.delete(key);
  }

  /**
   * A record owns the entries that it lists. But each node judges a deadline by its own clock, so an entry may expire a
   * moment before its record, and another record may take it.
   */
  async #owns(key: string, id: string, record: Found | undefined): Promise<boolean> {
    return record?.expiry.expiresAt === undefined || holderIn((await this.#attempt.read(key))?.value) === id;
  }

  /**
   * Until an index is filled again, a record may hold the entry of the value that it had before its migration. That is no
   * duplicate, so the record loses the entry. The filler gives it the right one.
   */
  async #freeIfOutdated({ key, index }: IndexEntry, stored: CatalogIndex, id: string): Promise<void> {
    const [table, attempt] = [this.#table, this.#attempt];
    const holder = holderIn((await attempt.read(key))?.value);
    if (holder === undefined || holder === id) return;
    const found = await this.#read(holder);
    if (found === undefined || table.entryKey(index, stored, await table.decode(holder, found.value)) === key) return;
    const entries = entriesIn(found).filter((each) => each !== key);
    attempt.set(keyOf(table.name, holder), { ...(found.value as StoredRecord), entries }, found.expiry);
    attempt.delete(key);
  }

  #claim({ key, index }: IndexEntry, id: string): Promise<void> {
    const { name: collection } = this.#table;
    return this.#attempt.claim(key, (value) => {
      const holder = holderIn(value);
      if (holder === undefined || holder === id) return;
      const message = `the unique index ${index} of ${collection} has this value already, for record ${quote(holder)}`;
      throw new CollectionError('DUPLICATE', message, { collection, index, id: holder });
    });
  }
}

function entriesIn(found: Found | undefined): readonly string[] {
  return found === undefined ? [] : (found.value as StoredRecord).entries;
}
