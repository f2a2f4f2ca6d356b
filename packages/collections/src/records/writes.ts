/** Reads and writes the records of one collection within an attempt. A record and its index entries change together. */
import { CollectionError, isCollectionError, quote } from '../base/errors.ts';
import { entryValueOf, holderIn, indexIn, keyOf } from '../format/keys.ts';
import { differences } from '../format/paths.ts';
import { checkDefaults } from '../format/stored-form.ts';
import { fromJson } from '../format/values.ts';
import type { Attempt, Expiry, Found } from '../store/attempt.ts';
import type { CatalogCollection } from '../store/catalog.ts';
import { type AwaitSchema, unlimited } from '../store/schema-limit.ts';
import type { Changes } from './changes.ts';
import type { Item } from './declaration.ts';
import { type Draft, type Encoded, encodeAt, encodeNew, encodePatch } from './encoding.ts';
import { HiddenFields } from './hidden-fields.ts';
import type { IndexSample } from './index-sample.ts';
import { entriesIn, type IndexEntry, type StoredRecord, type Table } from './table.ts';

export interface Reindexed {
  /** The number of entries that were written or removed. */
  readonly repaired: number;
  /** The unique indexes in which another record has the same values. */
  readonly duplicates: readonly { readonly index: string; readonly holder: string }[];
}

export class RecordWriter {
  readonly #table: Table;
  readonly #attempt: Attempt;
  readonly #awaitSchema: AwaitSchema;
  readonly #sample: IndexSample | undefined;

  /** @param sample guards the unique and the doubtful indexes in `insert`, `put` and `patch` */
  constructor(table: Table, attempt: Attempt, sample?: IndexSample, awaitSchema: AwaitSchema = unlimited) {
    this.#sample = sample;
    this.#table = table;
    this.#attempt = attempt;
    this.#awaitSchema = awaitSchema;
  }

  async get(id: string): Promise<Item | undefined> {
    const found = await this.#read(id);
    return found && (await this.#table.decode(id, found.value));
  }

  async insert(id: string, draft: Draft, expiry: Expiry): Promise<void> {
    const { name: collection } = this.#table;
    const encoded = await this.#awaitSchema(encodeNew(this.#table, id, draft));
    const given = draft.input['id'];
    // Check the id as it was given too, because an earlier schema may have stored a record without changing its id.
    for (const each of typeof given === 'string' && given !== '' && given !== id ? [id, given] : [id]) {
      await this.#attempt.claim(keyOf(collection, each), (stored) => {
        if (stored === undefined) return;
        const message = `${collection} has a record ${quote(each)} already`;
        throw new CollectionError('DUPLICATE', message, { collection, id: each });
      });
    }
    await this.#write(undefined, encoded, expiry);
  }

  async put(id: string, draft: Draft, expiry: Expiry): Promise<void> {
    const before = await this.#read(id);
    const encoded = await this.#awaitSchema(encodeAt(this.#table, id, draft, before?.value));
    await this.#write(before, encoded, expiry);
  }

  /** @param expiry undefined keeps the deadline */
  async patch(id: string, changes: Changes | ((record: Item) => Changes), expiry: Expiry | undefined): Promise<Item> {
    const table = this.#table;
    const names = { collection: table.name, id };
    const before = await this.#read(id);
    if (before === undefined) throw new CollectionError('NOT_FOUND', `${table.name} has no record ${quote(id)}`, names);
    const encode = async (): Promise<Encoded> => {
      const [given, withHidden] = await new HiddenFields(table, id, before.value).apply(changes);
      return await encodePatch(table, id, before.value, given.fields, withHidden);
    };
    const encoded = await this.#awaitSchema(encode());
    await this.#write(before, encoded, expiry ?? before.expiry);
    return encoded.record;
  }

  async delete(id: string): Promise<void> {
    const before = await this.#read(id);
    if (before === undefined) return;
    this.#table.forWritesIn(this.#attempt.catalog());
    for (const key of entriesIn(before.value)) await this.#removeEntry(key, id);
    this.#attempt.delete(keyOf(this.#table.name, id));
  }

  /**
   * Makes the index entries of the record match its fields. It reads each entry, so it also repairs damaged ones.
   * @param keepsForeign as in {@link Table.entriesOf}
   */
  async reindex(id: string, keepsForeign: boolean): Promise<Reindexed> {
    const [table, attempt, collection] = [this.#table, this.#attempt, this.#collection()];
    const before = await this.#read(id);
    if (before === undefined) return { repaired: 0, duplicates: [] };
    const read = await table.decode(id, before.value);
    const asStored = table.entriesOf(collection, read, before.value, keepsForeign);
    const settled = await this.#withDefaults(id, before, asStored);
    const { version, fields } = settled ?? (before.value as StoredRecord);
    const wanted = settled === undefined ? asStored : table.entriesOf(collection, settled.record, settled);
    const [entries, duplicates]: [string[], Reindexed['duplicates'][number][]] = [[], []];
    let repaired = 0;
    for (const key of entriesIn(before.value)) {
      if (wanted.some((entry) => entry.key === key) || (await this.#holderOf(key)) !== id) continue;
      attempt.delete(key);
      repaired += 1;
    }
    for (const { key, index } of wanted) {
      const holder = await this.#holderOf(key);
      if (holder !== undefined && holder !== id && !(await this.removeIfStray(key))) {
        duplicates.push({ index, holder });
        continue;
      }
      entries.push(key);
      if (holder === id && (await attempt.read(key))?.expiry.expiresAt === before.expiry.expiresAt) continue;
      attempt.set(key, entryValueOf(id), before.expiry);
      repaired += 1;
    }
    const next: StoredRecord = { version, fields, entries };
    if (differences(next, before.value).length > 0) attempt.set(keyOf(table.name, id), next, before.expiry);
    return { repaired, duplicates };
  }

  /** Removes an entry that its record does not match, and returns true if it did. An unreadable record keeps its entries, unless their index was dropped. */
  async removeIfStray(key: string): Promise<boolean> {
    const [table, attempt, collection] = [this.#table, this.#attempt, this.#collection()];
    if ((await attempt.read(key)) === undefined) return false;
    const holder = await this.#holderOf(key);
    const found = holder === undefined ? undefined : await this.#read(holder);
    if (holder !== undefined && found !== undefined) {
      const [index, listed] = [indexIn(key), entriesIn(found.value)];
      const stored = table.indexOfEntry(collection, key);
      try {
        const record = stored && (await this.#awaitSchema(table.decode(holder, found.value)));
        if (stored && record && table.entryKey(index, stored, record, found.value) === key) return false;
      } catch (error) {
        if (isCollectionError(error, 'OUTDATED') || isCollectionError(error, 'CONTENDED')) throw error;
        return false;
      }
      const rest = { ...(found.value as StoredRecord), entries: listed.filter((each) => each !== key) };
      if (listed.includes(key)) attempt.set(keyOf(table.name, holder), rest, found.expiry);
    }
    attempt.delete(key);
    return true;
  }

  /** Returns the record with its defaults if one of its new entries may depend on a default, or else undefined. */
  async #withDefaults(id: string, { value }: Found, wanted: readonly IndexEntry[]): Promise<Encoded | undefined> {
    const [table, collection] = [this.#table, this.#collection()];
    const fields = table.fieldsOf(id, value);
    const mayNeedDefault = ({ key, index }: IndexEntry): boolean =>
      !entriesIn(value).includes(key) &&
      (collection.indexes[index]?.fields?.some((field) => field !== 'id' && fields[field] === undefined) ?? true);
    if (!wanted.some(mayNeedDefault)) return undefined;
    const settled = await encodePatch(table, id, value, {});
    // Programs of an earlier version can read the record as long as its migration is not stored.
    return differences(fromJson(settled.fields), fields).length > 0 ? settled : undefined;
  }

  #collection(): CatalogCollection {
    return this.#table.in(this.#attempt.catalog());
  }

  #read(id: string): Promise<Found | undefined> {
    return this.#attempt.read(keyOf(this.#table.name, id));
  }

  async #holderOf(key: string): Promise<string | undefined> {
    return holderIn((await this.#attempt.read(key))?.value);
  }

  async #write(before: Found | undefined, encoded: Encoded, expiry: Expiry): Promise<void> {
    const { version, fields, record } = encoded;
    const [table, attempt, { id }] = [this.#table, this.#attempt, record];
    const collection = table.forWritesIn(attempt.catalog());
    checkDefaults(encoded, `a record for ${table.name}`, { collection: table.name, id });
    const wanted = table.entriesOf(collection, record, encoded);
    for (const index of table.doubtfulIndexes) await this.#sample?.check(index);
    const [old, entries] = [entriesIn(before?.value), wanted.map(({ key }) => key)];
    const keepsDeadline = before?.expiry.expiresAt === expiry.expiresAt && before?.expiry.ttlMs === expiry.ttlMs;
    for (const key of old) if (!entries.includes(key)) await this.#removeEntry(key, id);
    for (const entry of wanted) {
      const isOld = old.includes(entry.key);
      if (isOld && keepsDeadline) continue;
      if (entry.isUnique && !isOld) await this.#sample?.check(entry.index);
      // Until the index is ready, another record may hold the entry for its value from before a migration.
      const mayBeStale = entry.isUnique && collection.indexes[entry.index]?.ready === false;
      if (mayBeStale && (await this.#holderOf(entry.key)) !== id) await this.removeIfStray(entry.key);
      if (entry.isUnique && !(isOld && (await this.#holderOf(entry.key)) === id)) await this.#claim(entry, id);
      attempt.set(entry.key, entryValueOf(id), expiry);
    }
    attempt.set(keyOf(table.name, id), { version, fields, entries } satisfies StoredRecord, expiry);
  }

  /**
   * A unique entry that this record lists may belong to another record. That happens in a damaged index, and when an
   * entry expires a moment before its record.
   */
  async #removeEntry(key: string, id: string): Promise<void> {
    const isUnique = this.#collection().indexes[indexIn(key)]?.unique === true;
    if (!isUnique || (await this.#holderOf(key)) === id) this.#attempt.delete(key);
  }

  #claim({ key, index }: IndexEntry, id: string): Promise<void> {
    return this.#attempt.claim(key, (value) => {
      const holder = holderIn(value);
      if (holder !== undefined && holder !== id) throw this.#table.duplicate(index, holder);
    });
  }
}
