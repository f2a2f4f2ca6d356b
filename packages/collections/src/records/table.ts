/** Reads the stored records of one collection, and computes their index entries. */
import { CollectionError, quote } from '../base/errors.ts';
import { validate } from '../base/schema.ts';
import { IndexKeys, indexIn, indexPrefixOf } from '../format/keys.ts';
import { type Fields, fromJson, hasField } from '../format/values.ts';
import type { CatalogCollection, CatalogIndex, CatalogState } from '../store/catalog.ts';
import { type Declared, type DeclaredIndex, isSameShape, type Item } from './declaration.ts';

export interface StoredRecord {
  readonly version: number;
  /** In the JSON form that `toJson` returns. */
  readonly fields: unknown;
  /** The keys of its index entries. So a program can remove them without knowing how they were computed. */
  readonly entries: readonly string[];
}

/** A value that was not written as a record lists no entries, so it can still be replaced or deleted. */
export function entriesIn(stored: unknown): readonly string[] {
  const entries = (stored as Partial<StoredRecord> | null | undefined)?.entries;
  return Array.isArray(entries) ? (entries as string[]) : [];
}

export interface IndexEntry {
  readonly key: string;
  readonly index: string;
  readonly isUnique: boolean;
}

type Catalog = Pick<CatalogState, 'parts'>;

const lost = 'was dropped or restored since this program opened the database: open it again';

export class Table {
  readonly name: string;
  readonly declared: Declared;
  /**
   * The indexes that a function with another text has declared after a drop. That may be another function, or the same
   * one after a minifier, so only their results can tell.
   */
  readonly doubtfulIndexes: readonly string[];
  /** The indexes as this program found them when it opened the database. */
  readonly #opened: CatalogCollection['indexes'];

  constructor(name: string, declared: Declared, catalog: Catalog) {
    this.name = name;
    this.declared = declared;
    this.#opened = this.ofOwnVersion(catalog)?.indexes ?? {};
    this.doubtfulIndexes = [...declared.indexes]
      .filter(([index, { source }]) => (this.#opened[index]?.source ?? source) !== source)
      .map(([index]) => index);
  }

  /** @throws CollectionError SCHEMA, OUTDATED */
  async decode(id: string, stored: unknown): Promise<Item> {
    return { ...(await this.outputOf(id, stored)), id };
  }

  /** Returns what the schema makes of a stored record. Its `id` may differ from the record's. */
  async outputOf(id: string, stored: unknown): Promise<{ readonly id?: string | undefined }> {
    const subject = `the stored record ${quote(id)} of ${this.name}`;
    return await validate(this.declared.schema, this.fieldsOf(id, stored), subject, { collection: this.name, id });
  }

  /** Returns the migrated fields, with those that the schema does not know. @throws CollectionError OUTDATED */
  fieldsOf(id: string, stored: unknown): Fields {
    const { version, fields } = stored as StoredRecord;
    const own = this.declared.version;
    if (version > own)
      throw this.#outdated(
        `record ${quote(id)} of ${this.name} has version ${version}, but this program declares version ${own}`,
      );
    const read = fromJson(fields) as Fields;
    return version === own ? read : (this.declared.migrate(read, version) as Fields);
  }

  /** Returns the collection in the catalog, if it has the version of this program. */
  ofOwnVersion({ parts }: Catalog): CatalogCollection | undefined {
    const stored = parts[this.name];
    return stored?.kind === 'collection' && stored.version === this.declared.version ? stored : undefined;
  }

  /** Returns the collection in the catalog. @throws CollectionError OUTDATED, unless it has the version of this program */
  in(catalog: Catalog): CatalogCollection {
    const [stored, { version }] = [this.#atLeastOwnVersion(catalog), this.declared];
    if (stored.version === version) return stored;
    throw this.#outdated(`${this.name} has version ${stored.version}, but this program declares version ${version}`);
  }

  /** As {@link in}. It also needs the unique indexes of this program, because the program relies on their checks. */
  forWritesIn(catalog: Catalog): CatalogCollection {
    const stored = this.in(catalog);
    for (const [index, { shape }] of this.declared.indexes) if (shape.unique) this.indexIn(catalog, index);
    return stored;
  }

  /** Returns an index of this program. @throws CollectionError OUTDATED, if the catalog has lost it */
  indexIn(catalog: Catalog, index: string): CatalogIndex {
    const stored = this.in(catalog).indexes[index];
    if (stored !== undefined && this.declares(index, stored)) return stored;
    throw this.#outdated(`index ${index} of ${this.name} ${lost}`, index);
  }

  /**
   * @throws CollectionError OUTDATED, if the catalog has lost a part of this program's declaration. A dropped index
   *   counts only if it is unique, because the program can do without another one
   */
  checkDeclared(catalog: Catalog): void {
    const { version, dropped } = this.#atLeastOwnVersion(catalog);
    for (const [index, { shape }] of version === this.declared.version ? this.declared.indexes : []) {
      if (shape.unique || dropped?.[index] === undefined) this.indexIn(catalog, index);
    }
  }

  /** Returns false if this program lacks the index, or if its index was dropped and another one has taken the name. */
  declares(index: string, stored: CatalogIndex | undefined): boolean {
    return this.#own(index, stored) !== undefined;
  }

  /** Returns the index to which an entry belongs, or undefined if that index was dropped. */
  indexOfEntry({ indexes }: CatalogCollection, key: string): CatalogIndex | undefined {
    const index = indexIn(key);
    const stored = indexes[index];
    return stored !== undefined && key.startsWith(indexPrefixOf(this.name, index, stored.since)) ? stored : undefined;
  }

  /** Returns the entry that a stored record lists for this index. */
  listedEntry(index: string, { since }: CatalogIndex, value: unknown): string | undefined {
    const prefix = indexPrefixOf(this.name, index, since);
    return entriesIn(value).find((key) => key.startsWith(prefix));
  }

  duplicate(index: string, holder: string): CollectionError {
    const message = `the unique index ${index} of ${this.name} has this value already, for record ${quote(holder)}`;
    return new CollectionError('DUPLICATE', message, { collection: this.name, index, id: holder });
  }

  /**
   * Returns the entries that the record must have, also in indexes of other programs.
   * @param value the record as it is stored, or as it will be stored
   * @param keepsForeign if true, the record keeps its entry in a ready index that this program cannot compute
   * @throws CollectionError OUTDATED
   */
  entriesOf({ indexes }: CatalogCollection, record: Item, value: unknown, keepsForeign = false): IndexEntry[] {
    const entries: IndexEntry[] = [];
    for (const [index, stored] of Object.entries(indexes)) {
      const isKept = keepsForeign && stored.ready && this.#valuesOf(index, stored, record, value) === undefined;
      const key = isKept ? this.listedEntry(index, stored, value) : this.entryKey(index, stored, record, value);
      if (key !== undefined) entries.push({ key, index, isUnique: stored.unique });
    }
    return entries;
  }

  /** Returns undefined if the record has no entry in this index. @throws CollectionError OUTDATED */
  entryKey(index: string, stored: CatalogIndex, record: Item, value: unknown): string | undefined {
    const values = this.#valuesOf(index, stored, record, value);
    if (values === undefined) {
      const found = `${this.name} has the index ${index}, which this program cannot update`;
      const advice = this.declared.indexes.has(index)
        ? 'it has replaced a dropped index of that name, so declare it as the newer program does'
        : 'declare it, or remove it with dropIndex';
      throw this.#outdated(`${found}: ${advice}`, index);
    }
    if (values[0] === undefined || values[0] === null) return undefined;
    return new IndexKeys(this.name, index, stored).entry(values, record.id);
  }

  /** Returns undefined if only another program declares the index, and this one cannot know the record's values in it. */
  #valuesOf(index: string, stored: CatalogIndex, record: Item, value: unknown): readonly unknown[] | undefined {
    const own = this.#own(index, stored);
    if (own !== undefined) return own.valuesOf(record);
    const isAbsent = (field: string): boolean => this.#isAbsent(field, stored, value);
    if (stored.fields?.every((field) => record[field] !== undefined || isAbsent(field)) !== true) return undefined;
    // The declaring program does not see a value that this schema adds at each read.
    return stored.fields.map((field) => (isAbsent(field) ? undefined : record[field]));
  }

  /**
   * Returns true if the program that declares the index finds no value in this field. That program may see a field
   * that this schema hides, and its schema or its migration may add the field.
   */
  #isAbsent(field: string, { optional }: CatalogIndex, value: unknown): boolean {
    const [{ version, fields }, own] = [value as StoredRecord, this.declared.version];
    if (version !== own || optional?.version !== own || !optional.fields.includes(field)) return false;
    return !hasField(fields, field);
  }

  #own(index: string, stored: CatalogIndex | undefined): DeclaredIndex | undefined {
    const own = this.declared.indexes.get(index);
    if (own === undefined || stored === undefined || !isSameShape(own.shape, stored)) return undefined;
    // The shape does not tell two functions apart.
    const isSame =
      stored.fields !== null || stored.since === this.#opened[index]?.since || stored.source === own.source;
    return isSame ? own : undefined;
  }

  #atLeastOwnVersion({ parts }: Catalog): CatalogCollection {
    const stored = parts[this.name];
    if (stored?.kind === 'collection' && stored.version >= this.declared.version) return stored;
    throw this.#outdated(`${this.name} ${lost}`);
  }

  #outdated(message: string, index?: string): CollectionError {
    return new CollectionError('OUTDATED', message, { collection: this.name, index });
  }
}
