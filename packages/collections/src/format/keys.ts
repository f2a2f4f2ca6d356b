/** The keys of a database. See docs/formats/collections.md. */
import type { ScanBounds } from '@kv/client-sdk';
import { checkId, checkOptions, fitsInto } from '../base/checks.ts';
import { CollectionError, quote } from '../base/errors.ts';
import { afterAll, encodeValue, escapeText, unescapeText } from './tuples.ts';

const maxKeyBytes = 4096;

/**
 * Internal keys begin with `~`, so that they sort last. Many commits share them, and an atomic change holds its lowest
 * key for the longest time.
 */
export const catalogKey = '~catalog';
export const guardKey = (number: number): string => `~guard/${number}`;
export const fillKey = (collection: string): string => `~fill/${collection}`;
export const repairKey = (collection: string): string => `~repair/${collection}`;
export const fillLockKey = (collection: string): string => `~fill-lock/${collection}`;
export const removalLockKey = (collection: string): string => `~removal-lock/${collection}`;
export const settingsLockKey = '~settings-lock';

export function resultKey(idempotencyKey: string): string {
  checkId(idempotencyKey, 'an idempotencyKey');
  return checked(`~result/${escapeText(idempotencyKey)}`, 'the idempotencyKey');
}

export const prefixOf = (name: string): string => `${name}/`;

/** The key of a record or a counter, or the key that reserves the id of a job. */
export function keyOf(name: string, id: string): string {
  checkId(id);
  return checked(prefixOf(name) + escapeText(id), `an id of ${name}`);
}

export function idIn(key: string): string {
  return unescapeText(key.slice(key.indexOf('/') + 1));
}

/** The common prefix of all index keys of a collection. */
export const entriesPrefixOf = (collection: string): string => `${collection}.`;

/** The common prefix of the keys of one index. */
export const indexPrefixOf = (collection: string, index: string, since: number): string =>
  `${entriesPrefixOf(collection)}${index}.${since}/`;

/** The entries and then the records of a collection are the keys between {@link entriesPrefixOf} and this one. */
export const afterCollection = (collection: string): string => `${collection}0`;

/** The value of an index entry. The id is escaped, because a stored text cannot have half a surrogate pair. */
export const entryValueOf: (id: string) => string = escapeText;

/** Returns the id of the record that an entry points to, or undefined if there is no entry. */
export function holderIn(entryValue: unknown): string | undefined {
  return typeof entryValue === 'string' && entryValue !== '' ? unescapeText(entryValue) : undefined;
}

export function indexIn(entryKey: string): string {
  return entryKey.split('.')[1] ?? '';
}

export type Range<Value> = { readonly [Name in 'gt' | 'gte' | 'lt' | 'lte']?: Value | undefined };

/** The keys of one index. Unless it is spread, its first value is a hash tag, so a query for that value reads one partition. */
export class IndexKeys {
  readonly #name: string;
  readonly #prefix: string;
  readonly #isUnique: boolean;
  readonly #isSpread: boolean;

  constructor(
    collection: string,
    name: string,
    { since, unique, spread }: { since: number; unique: boolean; spread: boolean | number },
  ) {
    this.#name = `index ${name} of ${collection}`;
    this.#prefix = indexPrefixOf(collection, name, since);
    this.#isUnique = unique;
    this.#isSpread = Boolean(spread);
  }

  /** The key of an entry. In a unique index it has no id, so two records with the same values compete for it. */
  entry(values: readonly unknown[], id: string): string {
    return this.beginning(values, this.#isUnique ? '' : `=${escapeText(id)}`);
  }

  beginning(values: readonly unknown[], rest = ''): string {
    const encoded = values.map((value, position) => this.#encode(value, position));
    return checked(this.#prefix + encoded.join('') + rest, `a value in ${this.#name}`);
  }

  /** Selects the entries that begin with these values, and whose next value lies in the range and has its type. */
  bounds(equal: readonly unknown[], range: Range<unknown>): ScanBounds {
    checkOptions(range, ['gt', 'gte', 'lt', 'lte']);
    const { gt, gte, lt, lte } = range;
    const given = [gt, gte, lt, lte].filter((bound) => bound !== undefined);
    const [type = '', other] = new Set(given.map((bound) => encodeValue(bound, this.#name).charAt(0)));
    if (other !== undefined) {
      throw new CollectionError('INVALID_ARGUMENT', `the bounds of a range in ${this.#name} have different types`);
    }
    const key = (bound: unknown, rest?: string): string | undefined =>
      bound === undefined ? undefined : this.beginning([...equal, bound], rest);
    return {
      prefix: this.beginning(equal, (this.#isTag(equal.length) ? '{' : '') + type),
      range: { gt: key(gt, afterAll), gte: key(gte), lt: key(lt), lte: key(lte, afterAll) },
    };
  }

  #encode(value: unknown, position: number): string {
    const encoded = encodeValue(value, this.#name);
    return this.#isTag(position) ? `{${encoded}}` : encoded;
  }

  #isTag(position: number): boolean {
    return position === 0 && !this.#isSpread;
  }
}

/** The number of partitions of a queue. With several, enqueuers and workers seldom conflict. */
export const shardCount = 16;
const timeDigits = 15;

export const signalKey = (queue: string, shard: number): string => `${queue}.signal/${shard}`;
export const floorKey = (queue: string, shard: number): string => `${queue}.floor/${shard}`;
export const shardPrefixOf = (queue: string, shard: number): string => `${queue}.due/{${queue}.${shard}}`;
export const deadLettersOf = (queue: string): string => `${queue}.dead`;
export const pointersOf = (queue: string): string => `${queue}.moved`;

/** With an empty id, it sorts before all jobs that are due at this time. */
export function jobKey(queue: string, shard: number, dueAt: number, id = ''): string {
  const time = String(Math.max(0, Math.floor(dueAt))).padStart(timeDigits, '0');
  return checked(`${shardPrefixOf(queue, shard)}${time}/${escapeText(id)}`, `an id of ${queue}`);
}

export function dueAtIn(key: string): number {
  return parseInt(key.slice(key.indexOf('}') + 1), 10);
}

export function idOfJob(key: string): string {
  return idIn(key.slice(key.indexOf('}')));
}

/** Names a key in the user's terms. Messages go into logs, so it leaves out indexed values and idempotency keys. */
export function subjectOf(key: string): string {
  if (key.startsWith('~')) return key.startsWith('~result/') ? 'the result of this idempotency key' : 'the declaration';
  const [name = '', part, since] = key.slice(0, key.indexOf('/')).split('.');
  if (part === undefined) return `${quote(idIn(key))} of ${name}`;
  return since === undefined ? `the queue ${name}` : `an entry in index ${part} of ${name}`;
}

/** @throws CollectionError TOO_LARGE */
function checked(key: string, subject: string): string {
  if (fitsInto(maxKeyBytes, key)) return key;
  throw new CollectionError('TOO_LARGE', `${subject} is too long: it must fit into a key of ${maxKeyBytes} bytes`);
}
