/** Converts values to JSON and back. Dates, the times of Temporal, BigInts and bytes keep their types. See docs/formats/collections.md. */
import { isRawJson } from '@kv/client-sdk/internal/stored-form';
import { isTemporalTime, type TemporalTime } from '@kv/client-sdk/internal/temporal';
import { CollectionError } from '../base/errors.ts';

export type Fields = Readonly<Record<string, unknown>>;

/** Undefined in a runtime without Temporal. */
const temporal = (): Temporal | undefined => Reflect.get(globalThis, 'Temporal') as Temporal | undefined;

type Temporal = Record<'Instant' | 'ZonedDateTime', { from(text: string): TemporalTime }>;

const noTemporal = 'this runtime has no global Temporal: install a polyfill as a global';

/** Deeper values are probably cyclic. */
const maxDepth = 100;

/**
 * Returns a copy that JSON can hold. Fields that are undefined are left out.
 * @throws CollectionError INVALID_ARGUMENT, for a value that would not read back the same
 */
export function toJson(value: unknown, path: readonly (string | number)[] = []): unknown {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return value;
  if (typeof value === 'number' && Number.isFinite(value)) return value;
  if (typeof value === 'bigint') return { $bigint: String(value) };
  if (value instanceof Date && !Number.isNaN(value.getTime())) return { $date: value.toISOString() };
  if (value instanceof Uint8Array) return { $bytes: value.toBase64() };
  if (path.length > maxDepth) throw refusal('a cycle or too many levels', path.slice(0, 5));
  if (Array.isArray(value)) return Array.from(value, (item, at) => toJson(item, [...path, at]));
  if (!isFields(value)) {
    if (typeof value === 'object' && isRawJson(value)) return toJson(parseRaw(value.rawJSON, path), path);
    if (isTemporalTime(value)) return timeToJson(value, path);
    throw refusal(kindOf(value), path);
  }
  const json = {};
  for (const name of Object.keys(value)) {
    const field = value[name];
    if (field !== undefined) setField(json, storedName(name), toJson(field, [...path, name]));
  }
  return json;
}

/** A zoned time is written in UTC, so it stays the same instant if the rules of its zone change. */
function timeToJson(time: TemporalTime, path: readonly (string | number)[]): unknown {
  if (temporal() === undefined) {
    const message = `the time at ${path.join('.') || 'the top'} could not be read back, because ${noTemporal}`;
    throw new CollectionError('INVALID_ARGUMENT', message);
  }
  const known = time as TemporalTime & { toJSON(): string; toInstant(): { toJSON(): string } };
  const text = known.toJSON();
  if (time[Symbol.toStringTag] === 'Temporal.Instant') return { $instant: text };
  return { $zonedDateTime: known.toInstant().toJSON() + text.slice(text.indexOf('[')) };
}

/** @throws CollectionError SCHEMA */
function timeFromJson(type: keyof Temporal, text: string): TemporalTime {
  const time = temporal()?.[type].from(text);
  if (time !== undefined) return time;
  throw new CollectionError('SCHEMA', `a stored value has a Temporal.${type}, but ${noTemporal}`);
}

/** A record stores the value of raw JSON, and not its text. @throws CollectionError INVALID_ARGUMENT, for an integer that would be rounded */
function parseRaw(text: string, path: readonly (string | number)[]): unknown {
  const value: unknown = JSON.parse(text);
  const isInteger = Number.isFinite(value) && /^-?\d+$/.test(text);
  if (!isInteger || String(value) === text || BigInt(value as number) === BigInt(text)) return value;
  throw refusal('raw JSON of an integer that only a BigInt can hold', path);
}

export function fromJson(json: unknown): unknown {
  if (Array.isArray(json)) return json.map(fromJson);
  if (!isFields(json)) return json;
  const { $bigint, $date, $instant, $zonedDateTime, $bytes } = json;
  if (typeof $bigint === 'string') return BigInt($bigint);
  if (typeof $date === 'string') return new Date($date);
  if (typeof $instant === 'string') return timeFromJson('Instant', $instant);
  if (typeof $zonedDateTime === 'string') return timeFromJson('ZonedDateTime', $zonedDateTime);
  if (typeof $bytes === 'string') return Uint8Array.fromBase64($bytes);
  const value = {};
  for (const name of Object.keys(json))
    setField(value, name.startsWith('$') ? name.slice(1) : name, fromJson(json[name]));
  return value;
}

/** Returns true if an object in the form of `toJson` has this field. */
export function hasField(json: unknown, name: string): boolean {
  return isFields(json) && Object.hasOwn(json, storedName(name));
}

function storedName(name: string): string {
  return name.startsWith('$') ? `$${name}` : name;
}

/** Sets an own property of any name. A plain assignment to `__proto__` would change the prototype. */
export function setField(fields: Record<string, unknown>, name: string, value: unknown): void {
  if (name in fields)
    Object.defineProperty(fields, name, { value, enumerable: true, writable: true, configurable: true });
  else fields[name] = value;
}

/** Accepts the plain objects of other realms too, such as those of a test runner. */
export function isFields(value: unknown): value is Fields {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null ? !isRawJson(value) : Object.getPrototypeOf(prototype) === null;
}

function kindOf(value: unknown): string {
  if (value instanceof Date) return 'an invalid date';
  if (typeof value === 'object' && value !== null) return `an instance of ${value.constructor.name}`;
  return typeof value === 'number' ? String(value) : typeof value;
}

function refusal(found: string, path: readonly (string | number)[]): CollectionError {
  const place = path.length === 0 ? '' : ` at ${path.join('.')}`;
  return new CollectionError(
    'INVALID_ARGUMENT',
    `a value must be JSON, a Date, an Instant, a ZonedDateTime, a BigInt or bytes, got ${found}${place}`,
  );
}
