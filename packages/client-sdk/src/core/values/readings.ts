/** Pairs the parts of a stored value with the parts of the schema's output, and compares them. */
import { isPlain, isRawJson } from './json-flaw.ts';

/** A stored value or a part of it, and the schema's output for it. A key with siblings has several readings. */
export type Reading = readonly [stored: unknown, read: unknown];

export type Fields = Record<string, unknown>;

export function partsOf(readings: readonly Reading[], name: string): Reading[] {
  return readings.map(([stored, read]) => [fieldOf(stored, name), fieldOf(read, name)]);
}

export function itemsOf(readings: readonly Reading[]): Reading[] {
  return readings.flatMap(([stored, read]) => {
    if (!Array.isArray(stored) || !Array.isArray(read)) return [];
    const byPosition = stored.length === read.length ? read.map((item, at): Reading => [stored[at], item]) : [];
    return (mayHide(stored, read) && itemsByContent(stored, read)) || byPosition;
  });
}

/** A quick test that takes the items by their positions. */
function mayHide(stored: readonly unknown[], read: readonly unknown[]): boolean {
  return stored.length !== read.length || stored.some((item, at) => hidesFields([item, read[at]]));
}

/** Pairs the objects of a list that the schema may have sorted or filtered. Returns undefined if the schema converts them. */
function itemsByContent(stored: readonly unknown[], read: readonly unknown[]): Reading[] | undefined {
  if (!isFields(read[0])) return undefined;
  const unused = new Set(stored);
  const items: Reading[] = [];
  for (const item of read) {
    const old = take(unused, (each) => isFields(each) && agrees(each, item));
    if (old === undefined) return undefined;
    items.push([old, item]);
  }
  return items;
}

/** True if the values are equal in all fields that both have. A field that the schema converts to another type tells nothing, unless it is a date. */
function agrees(stored: unknown, read: unknown): boolean {
  if (typeof stored !== typeof read) return !(read instanceof Date) || isEqual(new Date(stored as string), read);
  if (typeof stored !== 'object' || typeof read !== 'object' || stored === null || read === null)
    return stored === read;
  for (const name in read) {
    if (Object.hasOwn(stored, name) && !agrees(fieldOf(stored, name), fieldOf(read, name))) return false;
  }
  return true;
}

/** Calls `map` once with the items of all rows of a nested list, because rows have no id, and copied rows have no origin. */
export function acrossRows(
  list: readonly unknown[],
  items: readonly Reading[],
  map: (list: readonly unknown[], items: readonly Reading[]) => unknown[],
): unknown[] {
  if (!list.every(Array.isArray) || !items.some(hidesFields)) return map(list, items);
  const all = acrossRows(list.flat(), itemsOf(items), map);
  return list.map((row) => all.splice(0, row.length));
}

/** True if the schema has dropped a field, at any depth. */
export function hidesFields([stored, read]: Reading): boolean {
  if (Array.isArray(stored))
    return Array.isArray(read) && mayHide(stored, read) && itemsOf([[stored, read]]).some(hidesFields);
  if (!isFields(stored) || !isFields(read)) return false;
  return Object.keys(stored).some((name) => !Object.hasOwn(read, name) || hidesFields([stored[name], read[name]]));
}

/** Returns the name of a field that the schema has dropped from this object itself. */
export function hiddenFieldOf([stored, read]: Reading): string | undefined {
  return isFields(stored) && isFields(read)
    ? Object.keys(stored).find((name) => !Object.hasOwn(read, name))
    : undefined;
}

/** Returns the readings of the items of a list, or of the fields of an object. */
export function childrenOf(reading: Reading): Reading[] {
  const [stored] = reading;
  return isFields(stored) ? Object.keys(stored).flatMap((name) => partsOf([reading], name)) : itemsOf([reading]);
}

/** Removes the first element that passes the test, and returns it. */
export function take<Element>(unused: Set<Element>, test: (old: Element) => boolean): Element | undefined {
  for (const old of unused) if (test(old) && unused.delete(old)) return old;
  return undefined;
}

export function fieldOf(whole: unknown, name: string): unknown {
  return (whole as Fields | null | undefined)?.[name];
}

export function idOf(item: unknown): unknown {
  return fieldOf(item, 'id') ?? fieldOf(item, '_id');
}

export function hasOtherId(read: unknown, next: unknown): boolean {
  return idOf(read) !== undefined && !isEqual(idOf(read), idOf(next));
}

/** Compares deeply by content. It also handles the types that schemas produce: dates, URLs, maps, sets and class instances. */
export function isEqual(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a)) return Array.isArray(b) && a.length === b.length && a.every((item, at) => isEqual(item, b[at]));
  if (!isFields(a) || !isFields(b)) return a.constructor === b.constructor && isEqual(contentOf(a), contentOf(b));
  for (const name in a) if (!isEqual(a[name], b[name])) return false;
  for (const name in b) if (!Object.hasOwn(a, name) && !isEqual(a[name], b[name])) return false;
  return true;
}

/** Returns the content to compare. An object without visible content may have private fields, so it equals no other object. */
export function contentOf(value: object): unknown {
  if (Symbol.iterator in value) return [...(value as Iterable<unknown>)];
  if ('toJSON' in value) return (value.toJSON as () => unknown)();
  return Object.keys(value).length > 0 ? { ...value } : Symbol();
}

export function isFields(value: unknown): value is Fields {
  return isObject(value) && isPlain(value);
}

/** Raw JSON stands for a number, a text, a boolean or null. */
export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isRawJson(value);
}
