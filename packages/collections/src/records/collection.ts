/** Declares a collection, and implements its methods. */
import type { SchemaInput } from '@kv/client-sdk';
import { checkOptions, checkTtl, isId } from '../base/checks.ts';
import { CollectionError } from '../base/errors.ts';
import { newId } from '../base/ids.ts';
import { idIn, keyOf, prefixOf } from '../format/keys.ts';
import { type Fields, isFields } from '../format/values.ts';
import type { Attempt, Expiry } from '../store/attempt.ts';
import { allItems, readPage, type Row } from '../store/pages.ts';
import type { OpenPart, Part } from '../store/part.ts';
import type { AwaitSchema } from '../store/schema-limit.ts';
import type { Store } from '../store/store.ts';
import { transact } from '../store/transact.ts';
import { declare } from './catalog-entry.ts';
import { type Item, type Options, readDeclaration } from './declaration.ts';
import { accept, Draft } from './encoding.ts';
import { Dropping } from './dropping.ts';
import * as following from './following.ts';
import { Backfill } from './backfill.ts';
import { IndexSample } from './index-sample.ts';
import { changesOf } from './changes.ts';
import { IndexReader } from './queries.ts';
import { repair } from './repair.ts';
import { Skipped } from './skipped.ts';
import { Table } from './table.ts';
import type {
  Collection,
  CollectionInTransaction,
  CollectionOptions,
  FeedCalls,
  Indexes,
  RecordCalls,
  RecordCallsInTransaction,
  RecordOf,
  RecordPage,
  RecordPageOptions,
  RecordSchema,
  WriteOptions,
} from './types.ts';
import { verify } from './verify.ts';
import { RecordWriter } from './writes.ts';

/**
 * Declares a collection of records that fit a Standard Schema, such as one of zod, valibot or arktype.
 * @throws CollectionError INVALID_DECLARATION, INVALID_ARGUMENT
 */
export function collection<
  Schema extends RecordSchema,
  const Plain extends Indexes<RecordOf<Schema>> = Record<never, never>,
  const Unique extends Indexes<RecordOf<Schema>> = Record<never, never>,
>(
  schema: Schema,
  options?: CollectionOptions<Schema, Plain, Unique>,
): Part<
  Collection<RecordOf<Schema>, SchemaInput<Schema>, Plain, Unique>,
  CollectionInTransaction<RecordOf<Schema>, SchemaInput<Schema>, Unique>
>;
export function collection(schema: RecordSchema, options: object = {}): Part {
  const declared = readDeclaration(schema, options satisfies Options);
  return {
    declare: (name, stored) => declare(name, declared, stored?.kind === 'collection' ? stored : undefined),
    open: (store, name) => open(store, new Table(name, declared, store.catalog.state)),
  };
}

function open(store: Store, table: Table): OpenPart {
  const backfill = new Backfill(store, table);
  const dropping = new Dropping(store, table);
  const sample = new IndexSample(store, table);
  const indexes = [...table.declared.indexes.keys()].map(
    (name) => [name, new IndexReader(store, table, backfill, sample, name)] as const,
  );
  return {
    calls: {
      ...store.asCalls(callsOf(store, table, sample), ['list', 'watch', 'changes']),
      ...Object.fromEntries(indexes),
    },
    within(attempt) {
      const lookups = indexes.map(([name, reader]) => {
        return [name, { get: (equal: unknown) => attempt.lookup(() => reader.getWithin(attempt, equal)) }] as const;
      });
      return { ...callsWithin(store, table, sample, attempt), ...Object.fromEntries(lookups) };
    },
    async ready() {
      await backfill.fill();
      table.checkDeclared(store.catalog.state);
    },
    repair: () => repair(store, table),
    async verify() {
      // Entries of a dropped index would count as stray.
      await dropping.removal.finish();
      return await verify(store, table);
    },
    dropIndex: (index) => dropping.drop(index),
    ended: () => Promise.all([backfill.ended(), dropping.removal.ended()]),
  };
}

function callsOf(store: Store, table: Table, sample: IndexSample): RecordCalls<Item, Fields> & FeedCalls<Item> {
  const { keyspace } = store;
  const { name } = table;
  const commit = <Result>(write: RecordWrite<Result>, awaitSchema: AwaitSchema): Promise<Result> =>
    transact(store, (attempt) => write(new RecordWriter(table, attempt, sample, awaitSchema)));
  const commitInOrder = <Result>(id: string, write: RecordWrite<Result>): Promise<Result> =>
    store.writeOrder.run(name, id, (awaitSchema) => commit(write, awaitSchema));
  const page = async (given: RecordPageOptions, skipped: Skipped): Promise<RecordPage<Item>> => {
    checkOptions(given, ['order', 'limit', 'cursor', 'segment']);
    const { segment, ...options } = given;
    const recordsOf = async ({ key, value }: Row): Promise<Item[]> =>
      await table.decode(idIn(key), value).then(
        (record) => [record],
        (error: unknown) => skipped.add(idIn(key), error),
      );
    const itemsOf = async (rows: Row[]): Promise<Item[]> => (await Promise.all(rows.map(recordsOf))).flat();
    return skipped.in(await readPage(store, { prefix: prefixOf(name), segment }, options, itemsOf));
  };
  return {
    async get(id) {
      const stored = await keyspace.get(keyOf(name, id));
      return stored === undefined ? undefined : await table.decode(id, stored);
    },
    async insert(record, options) {
      const [draft, expiry] = [new Draft(table, checkedFields(record)), newExpiryOf(table, options)];
      // The id is drawn before any wait, so calls that are not awaited get their ids in order.
      const fresh = newId(store.ports);
      const insertIfFinal = async (id: string, awaitSchema: AwaitSchema): Promise<boolean> => {
        await awaitSchema(draft.verdict);
        const isFinal = id === (draft.id ?? fresh);
        if (isFinal) await commit((writer) => writer.insert(id, draft, expiry), awaitSchema);
        return isFinal;
      };
      // Queue the write for its id at once. If an asynchronous schema changes the id, queue it again for the new id.
      const early = isId(draft.id) ? draft.id : fresh;
      if (await store.writeOrder.run(name, early, (awaitSchema) => insertIfFinal(early, awaitSchema))) return early;
      const id = draft.id ?? fresh;
      await accept(table, id, draft);
      await commitInOrder(id, (writer) => writer.insert(id, draft, expiry));
      return id;
    },
    put: async (id, record, options) => await commitInOrder(id, preparePut(table, id, record, options)),
    patch: async (id, changes, options) => await commitInOrder(id, preparePatch(id, changes, options)),
    delete: (id) => commitInOrder(id, (writer) => writer.delete(id)),
    page: (options = {}) => page(options, Skipped.ofPage(store, table)),
    list(given = {}) {
      checkOptions(given, ['order', 'segment', 'onUnreadable']);
      const { onUnreadable, ...options } = given;
      const skipped = Skipped.ofIterator('a list', table, onUnreadable);
      return allItems((cursor) => page({ ...options, cursor }, skipped()));
    },
    watch: (id, options = {}) => following.watch(store, table, id, options),
    changes: (options = {}) => following.changes(store, table, options),
  };
}

/** The calls copy their arguments at once, and take effect in the order in which they were made. */
function callsWithin(
  store: Store,
  table: Table,
  sample: IndexSample,
  attempt: Attempt,
): RecordCallsInTransaction<Item, Fields> {
  const writer = new RecordWriter(table, attempt, sample);
  return {
    get: (id) => attempt.lookup(() => writer.get(id)),
    insert(record, options) {
      const [draft, expiry] = [new Draft(table, checkedFields(record)), newExpiryOf(table, options)];
      const id = draft.id ?? newId(store.ports);
      void attempt.step(() => writer.insert(id, draft, expiry));
      return id;
    },
    put(id, record, options) {
      const write = preparePut(table, id, record, options);
      void attempt.step(() => write(writer));
    },
    patch(id, changes, options) {
      const write = preparePatch(id, changes, options);
      return attempt.step(() => write(writer));
    },
    delete: (id) => void attempt.step(() => writer.delete(id)),
  };
}

/** A write with its own copy of the caller's arguments. It may run later, and in several attempts. */
type RecordWrite<Result> = (writer: RecordWriter) => Promise<Result>;

function preparePut(table: Table, id: string, record: Fields, options: WriteOptions | undefined): RecordWrite<void> {
  const draft = new Draft(table, checkedFields(record));
  const expiry = newExpiryOf(table, options);
  return (writer) => writer.put(id, draft, expiry);
}

function preparePatch(
  id: string,
  changes: Fields | ((record: Item) => Fields),
  options: WriteOptions | undefined,
): RecordWrite<Item> {
  const own =
    typeof changes === 'function'
      ? (record: Item) => changesOf(checkedFields(changes(record)))
      : changesOf(checkedFields(changes));
  const expiry = expiryOf(options);
  return (writer) => writer.patch(id, own, expiry);
}

function newExpiryOf({ declared }: Table, options: WriteOptions | undefined): Expiry {
  return expiryOf(options) ?? { ttlMs: declared.ttlMs };
}

function expiryOf(options: WriteOptions = {}): Expiry | undefined {
  checkOptions(options, ['ttlMs']);
  return options.ttlMs === undefined ? undefined : { ttlMs: checkTtl(options.ttlMs) };
}

function checkedFields(given: unknown): Fields {
  if (isFields(given)) return given;
  throw new CollectionError('INVALID_ARGUMENT', 'a record or a patch must be a plain object');
}
