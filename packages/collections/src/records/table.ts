/** Converts between the records of one collection and what is stored for them, and computes their index entries. */
import { CollectionError, quote } from '../base/errors.ts';
import { validate } from '../base/schema.ts';
import { IndexKeys } from '../format/keys.ts';
import { storedForm } from '../format/stored-form.ts';
import { type Fields, fromJson, toJson } from '../format/values.ts';
import type { CatalogCollection, CatalogIndex, CatalogState } from '../store/catalog.ts';
import type { Declared, Item } from './declaration.ts';

export interface StoredRecord {
  readonly version: number;
  /** As JSON. */
  readonly fields: unknown;
  /** The keys of its index entries. So a program can remove them without knowing how they were computed. */
  readonly entries: readonly string[];
}

/** A record, and what is stored for it. */
export interface Encoded extends Omit<StoredRecord, 'entries'> {
  readonly record: Item;
}

export interface IndexEntry {
  readonly key: string;
  readonly index: string;
  readonly isUnique: boolean;
}

export class Table {
  readonly name: string;
  readonly declared: Declared;

  constructor(name: string, declared: Declared) {
    this.name = name;
    this.declared = declared;
  }

  /** @param input as JSON. @throws CollectionError SCHEMA */
  async encode(id: string, input: unknown): Promise<Encoded> {
    const { schema, version } = this.declared;
    const output = await validate(schema, fromJson(input), `a record for ${this.name}`, { collection: this.name, id });
    return { version, fields: await storedForm(schema, input, output), record: { ...output, id } };
  }

  /** @throws CollectionError SCHEMA, OUTDATED */
  async decode(id: string, stored: unknown): Promise<Item> {
    const subject = `the stored record ${quote(id)} of ${this.name}`;
    const output = await validate(this.declared.schema, this.fieldsOf(id, stored), subject, {
      collection: this.name,
      id,
    });
    return { ...output, id };
  }

  /** Returns the migrated fields, with those that the schema does not know. @throws CollectionError OUTDATED */
  fieldsOf(id: string, stored: unknown): Fields {
    const { version, fields } = stored as StoredRecord;
    const own = this.declared.version;
    if (version > own)
      throw this.#outdated(`record ${quote(id)} of ${this.name} has version ${version}, and this program ${own}`);
    const read = fromJson(fields) as Fields;
    return version === own ? read : (this.declared.migrate(read, version) as Fields);
  }

  /** Fields that the changes do not name keep their stored form, so the fields of newer programs survive at any depth. */
  async patched(id: string, stored: unknown, changes: Fields): Promise<Encoded> {
    const before = this.fieldsOf(id, stored);
    const { version, fields } = await this.encode(id, toJson({ ...before, ...changes }));
    const untouched = Object.entries(before).filter(
      ([name, value]) => value !== undefined && !Object.hasOwn(changes, name),
    );
    const next = { version, fields: toJson({ ...(fromJson(fields) as Fields), ...Object.fromEntries(untouched) }) };
    return { ...next, record: await this.decode(id, next) };
  }

  /** Returns the collection in the catalog. @throws CollectionError OUTDATED, unless it has the version of this program */
  in({ parts }: CatalogState): CatalogCollection {
    const stored = parts[this.name];
    const { version } = this.declared;
    if (stored?.kind !== 'collection' || stored.version < version) {
      throw this.#outdated(`${this.name} was dropped or restored since this program opened the database`);
    }
    if (stored.version > version)
      throw this.#outdated(`${this.name} has version ${stored.version}, and this program ${version}`);
    return stored;
  }

  /** Returns the entries that the record must have, also in indexes of other programs. @throws CollectionError OUTDATED */
  entriesOf({ indexes }: CatalogCollection, record: Item): IndexEntry[] {
    return Object.entries(indexes).flatMap(([index, stored]) => {
      const key = this.entryKey(index, stored, record);
      return key === undefined ? [] : [{ key, index, isUnique: stored.unique }];
    });
  }

  /** Returns undefined if the record has no entry in this index. */
  entryKey(index: string, stored: CatalogIndex, record: Item): string | undefined {
    const values = this.declared.indexes.get(index)?.valuesOf(record) ?? this.#undeclaredValues(index, stored, record);
    if (values[0] === undefined || values[0] === null) return undefined;
    return new IndexKeys(this.name, index, stored).entry(values, record.id);
  }

  /** Refuses a record that lacks one of the fields, because the schema of the other program may have a default for it. */
  #undeclaredValues(index: string, { fields }: CatalogIndex, record: Item): unknown[] {
    const values = fields?.map((field) => record[field]);
    if (values !== undefined && !values.includes(undefined)) return values;
    const found = `${this.name} has the index ${index}, which this program cannot keep`;
    throw this.#outdated(`${found}: declare it, or raise the version of the collection to remove it`, index);
  }

  #outdated(message: string, index?: string): CollectionError {
    return new CollectionError('OUTDATED', message, { collection: this.name, index });
  }
}
