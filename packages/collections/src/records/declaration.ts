/** Checks and normalises the declaration of a collection. */
import type { TemporalDuration } from '@kv/client-sdk';
import { checkDuration, checkInteger, checkName, checkOptions, checkTtl, checkType } from '../base/checks.ts';
import { CollectionError } from '../base/errors.ts';
import { hex } from '../base/hex.ts';
import { checkSchema } from '../base/schema.ts';
import { staysAbsent } from '../format/optional-fields.ts';
import { type Fields, isFields } from '../format/values.ts';
import type { IndexShape } from '../store/catalog.ts';
import type { IndexOptions, RecordSchema } from './types.ts';

/** A record of any collection. */
export type Item = Fields & { readonly id: string };

type IndexBy = string | readonly string[] | ((record: Item) => unknown);
type Index = IndexBy | ({ readonly by: IndexBy } & IndexOptions);
type Indexes = Readonly<Record<string, Index>>;

/** `CollectionOptions` without the types of its records. */
export interface Options {
  readonly indexes?: Indexes;
  readonly unique?: Indexes;
  readonly ttlMs?: number | TemporalDuration;
  readonly version?: number;
  readonly migrate?: (stored: Fields, version: number) => unknown;
}

export interface DeclaredIndex {
  readonly shape: IndexShape;
  readonly stable: boolean;
  /** The indexed fields that the schema leaves absent if a record lacks them. */
  readonly optionalFields: readonly string[];
  /** The hash of the function's source text. Undefined for an index of fields. */
  readonly source?: string;
  readonly valuesOf: (record: Item) => readonly unknown[];
}

export interface Declared extends Required<Pick<Options, 'version' | 'migrate'>> {
  readonly ttlMs: number;
  readonly schema: RecordSchema;
  readonly indexes: ReadonlyMap<string, DeclaredIndex>;
}

const methods = ['get', 'insert', 'put', 'patch', 'delete', 'page', 'list', 'watch'];

/** @throws CollectionError INVALID_DECLARATION, INVALID_ARGUMENT */
export function readDeclaration(schema: RecordSchema, options: Options): Declared {
  checkSchema(schema);
  checkOptions(options, ['indexes', 'unique', 'ttlMs', 'version', 'migrate']);
  const { ttlMs: ttl = 0, version = 1, migrate = (stored) => stored } = options;
  const ttlMs = checkDuration('ttlMs', checkTtl(ttl), 0);
  checkInteger('version', version, 1);
  checkType('migrate', migrate, 'function', 'INVALID_DECLARATION');
  const indexes = new Map<string, DeclaredIndex>();
  for (const [group, unique] of [
    [options.indexes, false],
    [options.unique, true],
  ] as const) {
    checkType(unique ? 'unique' : 'indexes', group ?? {}, 'object', 'INVALID_DECLARATION');
    for (const [name, index] of Object.entries(group ?? {})) {
      checkName(name, methods);
      if (indexes.has(name)) throw new CollectionError('INVALID_DECLARATION', `two indexes have the name ${name}`);
      indexes.set(name, readIndex(schema, name, index, unique));
    }
  }
  return { schema, indexes, ttlMs, version, migrate };
}

function readIndex(schema: RecordSchema, name: string, index: Index, unique: boolean): DeclaredIndex {
  const options = (isFields(index) ? index : { by: index }) as Exclude<Index, IndexBy>;
  checkOptions(options, ['by', 'spread', 'stable']);
  const { by, spread = false, stable = false } = options;
  for (const [option, given] of Object.entries({ spread, stable }))
    checkType(option, given, 'boolean', 'INVALID_DECLARATION');
  if (typeof by === 'function') {
    const valuesOf = (record: Item): readonly unknown[] => listOf(by(record));
    return {
      shape: { fields: null, unique, spread },
      stable,
      optionalFields: [],
      source: hashOf(String(by)),
      valuesOf,
    };
  }
  const fields = [by].flat();
  if (fields.length === 0 || fields.some((field) => typeof field !== 'string')) {
    throw new CollectionError('INVALID_DECLARATION', `index ${name} must be a field, a list of fields, or a function`);
  }
  // Each record gets its id from its key.
  const optionalFields = fields.filter((field) => field !== 'id' && staysAbsent(schema, field));
  const valuesOf = (record: Item): unknown[] => fields.map((field) => record[field]);
  return { shape: { fields, unique, spread }, stable, optionalFields, valuesOf };
}

/** FNV-1a, over code units. */
function hashOf(text: string): string {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at += 1) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hex(hash >>> 0, 8);
}

export function listOf(values: unknown): readonly unknown[] {
  return Array.isArray(values) ? values : [values];
}

export function isSameShape(a: IndexShape, b: IndexShape | undefined): boolean {
  if (a.unique !== b?.unique || Boolean(a.spread) !== Boolean(b.spread)) return false;
  return a.fields?.length === b.fields?.length && (a.fields ?? []).every((field, at) => field === b.fields?.[at]);
}
