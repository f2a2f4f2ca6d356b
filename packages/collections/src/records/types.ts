/** The calls of a collection, and how their types follow from its declaration. */
import type {
  Remove,
  SchemaInput,
  SchemaOutput,
  Segment,
  StandardSchema,
  TemporalDuration,
  TemporalTime,
} from '@kv/client-sdk';
import type { CollectionError } from '../base/errors.ts';
import type { Range } from '../format/keys.ts';
import type { IndexValue } from '../format/tuples.ts';
import type { Page, PageOptions } from '../store/pages.ts';

/** A schema of objects. If they have an `id`, it is text. */
export type RecordSchema = StandardSchema<unknown, object & { readonly id?: string | undefined }>;

/** A record as reads return it. */
export type RecordOf<Schema extends RecordSchema> = SchemaOutput<Schema> & { id: string };

type MaybeValue = IndexValue | null | undefined;
type FieldOf<Item> = { [Name in keyof Item & string]-?: Item[Name] extends MaybeValue ? Name : never }[keyof Item &
  string];
type OneOrMore<Each> = Each | readonly [Each, ...Each[]];
type IndexBy<Item> = OneOrMore<FieldOf<Item>> | ((record: Item) => OneOrMore<MaybeValue>);

export interface IndexOptions {
  /** True stores the entries on all servers. Default: entries with the same first value lie in one partition. */
  readonly spread?: boolean | undefined;
  /** True promises that this version gives each record the same values as before. The index then serves during the migration. */
  readonly stable?: boolean | undefined;
}

/** Indexes by their names: each is a field, a list of fields, or a function. A record whose first value is missing has no entry. */
export type Indexes<Item> = Readonly<Record<string, IndexBy<Item> | ({ readonly by: IndexBy<Item> } & IndexOptions)>>;

export interface CollectionOptions<Schema extends RecordSchema, Plain, Unique> {
  readonly indexes?: Plain & Indexes<RecordOf<Schema>>;
  /** Indexes in which no two records have the same values. */
  readonly unique?: Unique & Indexes<RecordOf<Schema>>;
  /** How long a record lives after `insert` or `put`, in milliseconds. Default: for ever. */
  readonly ttlMs?: number | TemporalDuration | undefined;
  /** Default 1. Raise it to migrate records, or to redefine an index. Programs with a lower one can then no longer write. */
  readonly version?: number | undefined;
  /** Converts a record of an earlier version whenever it is read. It must always give the same result. */
  readonly migrate?: ((stored: Readonly<Record<string, unknown>>, version: number) => SchemaInput<Schema>) | undefined;
}

export interface WriteOptions {
  /** How long the record lives from now, in milliseconds; 0: for ever. Default: the collection's, but `patch` keeps the deadline. */
  readonly ttlMs?: number | TemporalDuration | undefined;
}

export interface QueryOptions<Value> extends PageOptions {
  /** Bounds for the indexed value that follows those which the query matches exactly. */
  readonly range?: Range<Value> | undefined;
}

export interface ListOptions extends Pick<PageOptions, 'order'> {
  /** Gets the error of each record that no longer fits the declaration, which the list then skips. Default: the list throws. */
  readonly onUnreadable?: ((error: CollectionError) => void) | undefined;
}

interface SegmentOptions {
  /** Only one of `count` equal shares of the records, so that several workers can share them. `index` counts from 0. */
  readonly segment?: Segment | undefined;
}

export interface RecordPageOptions extends PageOptions, SegmentOptions {}

export interface ChangesOptions extends SegmentOptions {
  /** The cursor of a change, from any process, with the same segment. Default: the present records are listed first. */
  readonly cursor?: string | null | undefined;
  /** `now` skips the listing, also after a `reset`. With a cursor, the feed continues there. */
  readonly start?: 'now' | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Gets a newer cursor while the feed has no change to give. Store it too. The feed waits for the returned promise. */
  readonly onCursor?: ((cursor: string) => unknown) | undefined;
  /** Gets the error of each record that no longer fits the declaration, which the feed then skips. Default: the feed throws. */
  readonly onUnreadable?: ((error: CollectionError) => void) | undefined;
}

/** Store the `cursor` once the change is processed. A feed that starts from it continues after this change, or a little earlier. */
export type RecordChange<Item> = { readonly cursor: string } & (
  | { readonly type: 'set'; readonly id: string; readonly record: Item }
  /** The record was deleted or has expired. */
  | { readonly type: 'delete'; readonly id: string; readonly record?: undefined }
  /** `synced`: a listing is complete. `reset`: changes may be missing, so all records are listed again. */
  | { readonly type: 'synced' | 'reset'; readonly id?: undefined; readonly record?: undefined }
);

export interface RecordPage<Item> extends Page<Item> {
  /** The ids of the records that were left out because they no longer fit the declaration. Absent if there are none. */
  readonly unreadable?: string[];
}

type Values = readonly unknown[];

/** An index has one order for dates and the times of Temporal, so a query can give any of them. */
type Comparable<Value> = Value extends Date | TemporalTime ? Date | TemporalTime : Value;

/** The types of an index's values, as a tuple. */
type ValuesOf<Item, By> = By extends { readonly by: infer Inner }
  ? ValuesOf<Item, Inner>
  : By extends (record: never) => infer Result
    ? TupleOf<NonNullable<Result>>
    : By extends Values
      ? { readonly [At in keyof By]: Comparable<Item[By[At] & keyof Item]> }
      : readonly [Comparable<Item[By & keyof Item]>];
type TupleOf<Result> = [Result] extends [Values]
  ? { [At in keyof Result]: Comparable<Result[At]> }
  : readonly [Comparable<Result>];
type PrefixOf<All extends Values> = All extends readonly [...infer Before, unknown]
  ? Readonly<All> | PrefixOf<Before>
  : readonly [];

/** The values that a query must match: the first value of the index, or a list of its first values. */
type Equal<All extends Values> = NonNullable<All[0]> | PrefixOf<All>;
type NextValue<All extends Values, Given> = NonNullable<All[Given extends Values ? Given['length'] : 1]>;

/** Records come in the order of their indexed values, and then of their ids. */
export interface Index<Item, All extends Values> {
  /** Returns a page of the records whose first values are `equal`. With `[]` it selects all. */
  page<const Given extends Equal<All>>(
    equal: Given,
    options?: QueryOptions<NextValue<All, Given>>,
  ): Promise<RecordPage<Item>>;
  /** Iterates over the records of all pages. */
  list<const Given extends Equal<All>>(
    equal: Given,
    options?: ListOptions & Pick<QueryOptions<NextValue<All, Given>>, 'range'>,
  ): AsyncGenerator<Item, void>;
}

interface Lookup<Item, All extends Values> {
  /** Returns the record that has these values. */
  get(equal: All extends readonly [infer Only] ? NonNullable<Only> : Readonly<All>): Promise<Item | undefined>;
}

export interface UniqueIndex<Item, All extends Values> extends Index<Item, All>, Lookup<Item, All> {}

type NewRecord<Input> = Input & { readonly id?: string | undefined };
type Patch<Input> = { [Name in keyof Input]?: Input[Name] | (undefined extends Input[Name] ? Remove : never) };
type Changes<Item, Input> = Patch<Input> | ((record: Item) => Patch<Input>);

/** Each write is a transaction of its own. @throws CollectionError SCHEMA, DUPLICATE, OUTDATED; KvError */
export interface RecordCalls<Item, Input> {
  get(id: string): Promise<Item | undefined>;
  /** Stores a new record, and returns its id: the one in the schema's output, its own, or else a new UUID. */
  insert(record: NewRecord<Input>, options?: WriteOptions): Promise<string>;
  /** Stores the record, whether or not there is one with this id. */
  put(id: string, record: Input, options?: WriteOptions): Promise<void>;
  /**
   * Replaces the given fields, keeps all others, and returns the new record. The value `remove` removes a field.
   * @throws CollectionError NOT_FOUND; INVALID_ARGUMENT if a field is `undefined` and the record has it
   */
  patch(id: string, changes: Changes<Item, Input>, options?: WriteOptions): Promise<Item>;
  /** Removes the record, if there is one. */
  delete(id: string): Promise<void>;
  /** Returns a page of all records, in the order of their ids. */
  page(options?: RecordPageOptions): Promise<RecordPage<Item>>;
  /** Iterates over the records of all pages. */
  list(options?: ListOptions & SegmentOptions): AsyncGenerator<Item, void>;
  /** Iterates over the states of a record: the present one, and then newer ones. Yields undefined for an absent record. */
  watch(id: string, options?: { readonly signal?: AbortSignal | undefined }): AsyncGenerator<Item | undefined, void>;
}

/** An index may have the name of this method, and then hides it. */
export interface FeedCalls<Item> {
  /**
   * Iterates over the changes of all records, in a database with `changesKeptMs`. Without a cursor it lists the present
   * records first, and then says `synced`. A state of a record may be repeated.
   * @throws during the iteration: CollectionError SCHEMA, OUTDATED; KvError CHANGES_NOT_KEPT, INVALID_CURSOR
   */
  changes(options?: ChangesOptions): AsyncGenerator<RecordChange<Item>, void>;
}

/** Writes take effect at the commit. If one of them fails, so does the transaction. */
export interface RecordCallsInTransaction<Item, Input> extends Pick<RecordCalls<Item, Input>, 'get' | 'patch'> {
  insert(record: NewRecord<Input>, options?: WriteOptions): string;
  put(id: string, record: Input, options?: WriteOptions): void;
  delete(id: string): void;
}

/** A type that allows any name declares none. */
type NamesIn<Declared> = string extends keyof Declared ? never : keyof Declared;

export type Collection<Item, Input, Plain = unknown, Unique = unknown> = RecordCalls<Item, Input> &
  Omit<FeedCalls<Item>, NamesIn<Plain> | NamesIn<Unique>> & {
    readonly [Name in keyof Plain]: Index<Item, ValuesOf<Item, Plain[Name]>>;
  } & { readonly [Name in keyof Unique]: UniqueIndex<Item, ValuesOf<Item, Unique[Name]>> };

/** A commit cannot check that a page is unchanged, so a transaction has only the lookups of unique indexes. */
export type CollectionInTransaction<Item, Input, Unique = unknown> = RecordCallsInTransaction<Item, Input> & {
  readonly [Name in keyof Unique]: Lookup<Item, ValuesOf<Item, Unique[Name]>>;
};
