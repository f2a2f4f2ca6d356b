/** The dumps of other stores. They are decoded only on request, because a user's own records may look like them. */
import { readValueForm } from '@kv/node/system';
import { contentTypeOf } from '../../data/values.ts';
import { BadLine, quotedNames } from '../entries/bad-line.ts';
import { type ImportEntry, type KeyFields, readExpiry } from '../entries/import-entry.ts';
import type { Notes } from '../entries/notes.ts';
import type { TextRecord } from '../text/lines.ts';
import { isItem, itemIn, plainItem } from './dynamodb.ts';
import { ownEntry } from './own-entry.ts';
import { hasOnly, type JsonObject, namesIn, parseRecord } from './parse-record.ts';

interface Context {
  readonly source: TextRecord;
  readonly fields: KeyFields;
  readonly notes: Notes;
}

export interface Dump {
  /** The name of the store. */
  readonly title: string;
  /** The member of the outer object that has the records. */
  readonly list?: string;
  /** True if the user must name the fields of the key. */
  readonly needsKey?: boolean;
  readonly matches: (record: JsonObject) => boolean;
  /** Gets only records that match. @throws Error */
  readonly entryOf: (record: JsonObject, context: Context) => ImportEntry;
}

export const dumps = {
  /** An export to S3, or `aws dynamodb scan`. */
  dynamodb: {
    title: 'DynamoDB',
    list: 'Items',
    needsKey: true,
    matches: (record) => isItem(itemIn(record)),
    entryOf: (record, { source, fields, notes }) =>
      ownEntry({ ...source, text: plainItem(itemIn(record)) }, fields, notes),
  },
  /** `etcdctl get --prefix '' -w json`. It leaves out an empty value. */
  etcd: {
    title: 'etcd',
    list: 'kvs',
    matches: (record) => typeof record['key'] === 'string' && 'mod_revision' in record,
    entryOf({ key, value = '', lease = 0 }, { source, notes }) {
      if (Number(lease) !== 0) notes.add('lease', source.line);
      return pair(source, fromBase64('key', key), fromBase64('value', value));
    },
  },
  /** `consul kv export`, or `GET /v1/kv/?recurse`, whose names begin with capitals. */
  consul: {
    title: 'Consul',
    matches: (record) =>
      [
        ['key', 'flags', 'value'],
        ['Key', 'Flags', 'Value'],
      ].some((names) => names.every((name) => name in record)),
    entryOf(record, context) {
      const { key = record['Key'], value = record['Value'] } = record;
      noteDropped(record, ['flags', 'Flags', 'Session', 'namespace', 'partition'], context);
      return pair(context.source, textOf('key', key), fromBase64('value', value ?? ''));
    },
  },
  /** The file of `wrangler kv bulk put`. */
  'workers-kv': {
    title: 'Workers KV',
    matches: (record) =>
      typeof record['key'] === 'string' &&
      typeof record['value'] === 'string' &&
      hasOnly(['key', 'value', 'base64', 'expiration', 'expiration_ttl', 'metadata'], record),
    entryOf(record, context) {
      const { key, value, base64, expiration, expiration_ttl: seconds = null } = record;
      const bytes = base64 === true ? fromBase64('value', value) : readValueForm({ text: value }).bytes;
      if (seconds !== null && !(typeof seconds === 'number' && seconds > 0)) {
        throw new Error('expiration_ttl must be a number of seconds');
      }
      noteDropped(record, ['metadata'], context);
      // As in Workers KV, the time to live wins, and begins with the write.
      const expiry = seconds === null ? expiration : Date.now() / 1000 + seconds;
      return pair(context.source, textOf('key', key), bytes, readExpiry(context.source, expiry));
    },
  },
} as const satisfies Record<string, Dump>;

export type DumpFormat = keyof typeof dumps;

/** Enough for a value of 1 MiB, and for an item of DynamoDB with the names of its types. */
const maxRecordMib = 3;

/** @throws BadLine */
export function dumpEntry({ title, matches, entryOf }: Dump, context: Context): ImportEntry {
  const record = parseRecord(context.source, maxRecordMib);
  try {
    if (!matches(record)) throw new Error(`the record is not from ${title}: it has ${namesIn(record)}`);
    return entryOf(record, context);
  } catch (error) {
    throw error instanceof BadLine ? error : new BadLine(context.source, (error as Error).message);
  }
}

/** Names the option that decodes the record, if it looks like one of a dump. */
export function adviceOnDump(source: TextRecord): string | undefined {
  try {
    const record = parseRecord(source, maxRecordMib);
    const [name, dump] = Object.entries<Dump>(dumps).find(([, { matches }]) => matches(record)) ?? [];
    return dump && `if it is from ${dump.title}, write --format ${name} ${dump.needsKey ? 'with' : 'without'} --key`;
  } catch (error) {
    if (error instanceof BadLine) return undefined;
    throw error;
  }
}

/** The content type is the one that `kv put` would choose. */
function pair({ line }: TextRecord, key: ImportEntry['key'], bytes: Uint8Array, expiresAt?: number): ImportEntry {
  return { line, key, values: [{ bytes, contentType: contentTypeOf(bytes, undefined), expiresAt }] };
}

function noteDropped(record: JsonObject, names: readonly string[], { source, notes }: Context): void {
  const dropped = names.filter((name) => Boolean(record[name]));
  if (dropped.length > 0) notes.add('dropped-member', source.line, `skipped ${quotedNames(dropped)}`);
}

function textOf(name: string, value: unknown): string {
  if (typeof value === 'string') return value;
  throw new Error(`the ${name} is not text`);
}

function fromBase64(name: string, value: unknown): Uint8Array {
  const bytes = Buffer.from(textOf(name, value), 'base64');
  if (bytes.toString('base64') === value) return bytes;
  throw new Error(`the ${name} is not base64`);
}
