/**
 * `update` gives its function the output of a schema, and must store an input. A schema cannot be run backwards, so each part that the
 * function left alone is taken from the stored value.
 */
import { isPlain } from './json-flaw.ts';

/** A stored value or a part of it, and what the schema made of it. A key with siblings has several. */
export type Reading = readonly [stored: unknown, read: unknown];

type Fields = Record<string, unknown>;

/** Returns `next` with the stored form of every untouched part, and with the stored fields that the schema dropped. */
export function storedFormOf(next: unknown, readings: readonly Reading[]): unknown {
  if (readings.every(([stored, read]) => isEqual(stored, read))) return next;
  const untouched = readings.find(([, read]) => isEqual(read, next));
  if (untouched !== undefined) return untouched[0];
  if (Array.isArray(next)) return storedItemsOf(next, readings);
  if (!isFields(next)) return next;
  const objects = readings.filter((reading) => reading.every(isFields)) as (readonly [Fields, Fields])[];
  const fields = new Map(objects.flatMap(([stored]) => Object.entries(stored)));
  for (const name of new Set([next, ...objects.map(([, read]) => read)].flatMap(Object.keys))) {
    const parts = objects.map(([stored, read]): Reading => [stored[name], read[name]]);
    fields.set(name, Object.hasOwn(next, name) ? storedFormOf(next[name], parts) : undefined);
  }
  return Object.fromEntries(fields);
}

/**
 * Finds the old item for each new one: first an equal item, then one with the same id, and then the one at its index if the list has kept
 * its length. The id has a different value in each old item: it is the field `id` or `_id`, or else the first such field.
 */
function storedItemsOf(next: readonly unknown[], readings: readonly Reading[]): unknown[] {
  const items = readings.flatMap(([stored, read]) =>
    Array.isArray(stored) && Array.isArray(read) && stored.length === read.length
      ? read.map((item, index): Reading => [stored[index], item])
      : [],
  );
  const unused = new Set(items);
  const take = (item: unknown, partOf = (whole: unknown): unknown => whole): Reading | undefined => {
    for (const old of unused) if (isEqual(partOf(old[1]), partOf(item)) && unused.delete(old)) return old;
    return undefined;
  };
  const names = Object.keys(items[0]?.[1] ?? {});
  const idOf = [...names.filter((name) => /^_?id$/.test(name)), ...names]
    .map((name) => (item: unknown) => (item as Fields | undefined)?.[name])
    .find((fieldOf) => new Set(items.map(([, read]) => fieldOf(read))).size === items.length);
  const found = next.map((item) => take(item)).map((equal, index) => equal ?? take(next[index], idOf));
  return next.map((item, index) => {
    const inPlace = items.length === next.length ? items[index] : undefined;
    const old = found[index] ?? (unused.has(inPlace as Reading) ? inPlace : undefined);
    return old === undefined ? item : storedFormOf(item, [old]);
  });
}

/**
 * Returns the path of a changed part that reads back as another value, or undefined. A part that reads back as another type can only be
 * meant as input, such as the text of a date. A part counts as untouched only if it has kept its stored form too.
 * @param wanted what will be stored at this place, and what the function has returned for it
 * @param before what was stored at this place, and what the function was given
 */
export function alteredPath(wanted: Reading, readBack: unknown, before: readonly Reading[]): string[] | undefined {
  const [, next] = wanted;
  const isInput = typeof next !== typeof readBack;
  if (isInput || isEqual(next, readBack) || before.some((old) => isEqual(old, wanted))) return undefined;
  // The input of a set is a list, and that of an instance of a class is a plain object.
  const content =
    typeof readBack === 'object' && readBack !== null && !isFields(readBack) ? contentOf(readBack) : readBack;
  const isList = Array.isArray(next) && Array.isArray(content) && next.length === content.length;
  if (!isList && !(isFields(next) && isFields(content))) return [];
  for (const [name, part] of Object.entries(next)) {
    const partOf = (reading: Reading) =>
      reading.map((whole) => (whole as Fields | undefined)?.[name]) as [unknown, unknown];
    // An untouched item is checked too: a schema that sorts could have matched it with another stored one.
    const olds = before.map(partOf).filter(([, read]) => !isList || !isEqual(read, part));
    const path = alteredPath(partOf(wanted), (content as Fields)[name], olds);
    if (path !== undefined) return [name, ...path];
  }
  return undefined;
}

/** Compares by content, also what schemas make of JSON: dates, URLs, maps, sets and instances of classes. */
export function isEqual(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a)) return Array.isArray(b) && a.length === b.length && a.every((item, at) => isEqual(item, b[at]));
  if (!isFields(a) || !isFields(b)) return a.constructor === b.constructor && isEqual(contentOf(a), contentOf(b));
  for (const name in a) if (!isEqual(a[name], b[name])) return false;
  for (const name in b) if (!Object.hasOwn(a, name) && !isEqual(a[name], b[name])) return false;
  return true;
}

/** An object that shows no content may hide it in private fields, so it equals no other. */
function contentOf(value: object): unknown {
  if (Symbol.iterator in value) return [...(value as Iterable<unknown>)];
  if ('toJSON' in value) return (value.toJSON as () => unknown)();
  return Object.keys(value).length > 0 ? { ...value } : Symbol();
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && isPlain(value);
}
