/**
 * `update` gives its function the output of a schema, and must store an input. A schema cannot be run backwards, so each part that the
 * function left alone is taken from the stored value.
 */
import { KvError } from './errors.ts';
import { isPlain } from './json-flaw.ts';

/** A stored value or a part of it, and the schema's output for it. A key with siblings has several readings. */
export type Reading = readonly [stored: unknown, read: unknown];

type Fields = Record<string, unknown>;

/** Marks a list item with its stored form. A spread copies the mark, and JSON leaves it out. */
const origin = Symbol('stored item');
type Marked = { readonly [origin]?: () => unknown } | null | undefined;

/**
 * Returns the argument for the function, with a mark on each list item that has no id, and has stored fields that the schema dropped. It
 * copies the objects around such an item, because a schema may have frozen them.
 */
export function withMarks(argument: unknown, all: readonly Reading[]): unknown {
  const readings = all.filter(hidesFields);
  if (readings.length === 0) return argument;
  if (Array.isArray(argument)) return acrossRows(markedItemsOf, argument, itemsOf(readings));
  if (!isFields(argument)) return argument;
  const copy = { ...argument };
  for (const name in copy) copy[name] = withMarks(copy[name], partsOf(readings, name));
  return copy;
}

function markedItemsOf(list: readonly unknown[], items: readonly Reading[]): unknown[] {
  const unused = new Set(items);
  const ids = new Set(items.map(([, read]) => idOf(read)));
  const hasIds = ids.size === items.length && !ids.has(undefined);
  return list.map((item) => {
    const old = take(unused, ([, read]) => isEqual(read, item));
    if (old === undefined || !hidesFields(old)) return item;
    const copy = withMarks(item, [old]);
    return hasIds || !isFields(copy) ? copy : { ...copy, [origin]: () => old[0] };
  });
}

/** Calls `map` once with the items of all rows of a nested list, because rows have no id, and copied rows lose their mark. */
function acrossRows(map: typeof markedItemsOf, list: readonly unknown[], items: readonly Reading[]): unknown[] {
  if (!list.every(Array.isArray) || !items.some(hidesFields)) return map(list, items);
  const all = acrossRows(map, list.flat(), itemsOf(items));
  return list.map((row) => all.splice(0, row.length));
}

/**
 * Returns `next` with the stored form of every untouched part, and with the hidden fields: those that the schema dropped.
 * @throws KvError SCHEMA if it is unclear whether a list item has replaced or changed one with hidden fields
 */
export function storedFormOf(next: unknown, readings: readonly Reading[]): unknown {
  if (readings.every(([stored, read]) => isEqual(stored, read))) return next;
  const untouched = readings.find(([, read]) => isEqual(read, next));
  if (untouched !== undefined) return untouched[0];
  if (Array.isArray(next)) return acrossRows(storedItemsOf, next, itemsOf(readings));
  if (!isFields(next)) return next;
  const objects = readings.filter((reading) => reading.every(isFields)) as (readonly [Fields, Fields])[];
  const fields = new Map(objects.flatMap(([stored]) => Object.entries(stored)));
  for (const name of new Set([next, ...objects.map(([, read]) => read)].flatMap(Object.keys))) {
    const parts = partsOf(objects, name).filter(([, read]) => !hasOtherId(read, next[name]));
    fields.set(name, Object.hasOwn(next, name) ? storedFormOf(next[name], parts) : undefined);
  }
  return Object.fromEntries(fields);
}

/** Finds the old item for each new item. Only an item with the same mark, content or id gets the hidden fields of an old item. */
function storedItemsOf(next: readonly unknown[], items: readonly Reading[]): unknown[] {
  const unused = new Set(items);
  const isSame = (old: Reading, item: unknown): boolean => isEqual(old[1], item);
  const isCopy = (old: Reading, item: unknown): boolean =>
    (item as Marked)?.[origin]?.() === old[0] && !hasOtherId(old[1], item);
  const telling = Object.keys(items[0]?.[1] ?? {}).filter(
    (name) => new Set(items.map(([, read]) => fieldOf(read, name))).size === items.length,
  );
  const isAlike = (old: Reading, item: unknown, names: readonly string[]): boolean =>
    !hasOtherId(old[1], item) && names.some((name) => isEqual(fieldOf(old[1], name), fieldOf(item, name)));
  const plain = new Set(items.filter((old) => !hidesFields(old)));
  const [hasMarks, hasPlain] = [next.some((item) => (item as Marked)?.[origin]), plain.size > 0];
  // `signs` are tests that match a new item with an old item, the most reliable first. The last two are guesses, so they apply only to old
  // items without dropped fields. A test that cannot match is left out, because it would needlessly compare all pairs of items.
  const signs: (false | ((old: Reading, item: unknown, index: number) => boolean))[] = [
    hasMarks && ((old, item) => isCopy(old, item) && isSame(old, item)),
    hasPlain && ((old, item) => plain.has(old) && isSame(old, item)),
    hasMarks && isCopy,
    isSame,
    (old, item) => idOf(item) !== undefined && isEqual(idOf(old[1]), idOf(item)),
    (old, item) => plain.has(old) && isAlike(old, item, telling.slice(0, 1)),
    (old, _, index) => plain.has(old) && items.length === next.length && old === items[index],
  ];
  const found: (Reading | undefined)[] = [];
  for (const sign of signs.filter((each) => each !== false)) {
    for (const [index, item] of next.entries()) found[index] ??= take(unused, (old) => sign(old, item, index));
  }
  return next.map((item, index) => {
    const old = found[index];
    if (old !== undefined) return storedFormOf(item, [old]);
    if (![...unused].some((gone) => !plain.has(gone) && isAlike(gone, item, telling))) return item;
    const doubt = `update cannot tell whether item ${index} of a list changes or replaces one with fields that the schema lacks`;
    throw new KvError('SCHEMA', `${doubt}: write { ...item } to change it, or remove it in an earlier update`);
  });
}

function take(unused: Set<Reading>, test: (old: Reading) => boolean): Reading | undefined {
  for (const old of unused) if (test(old) && unused.delete(old)) return old;
  return undefined;
}

function itemsOf(readings: readonly Reading[]): Reading[] {
  return readings.flatMap(([stored, read]) =>
    Array.isArray(stored) && Array.isArray(read) && stored.length === read.length
      ? read.map((item, index): Reading => [stored[index], item])
      : [],
  );
}

function partsOf(readings: readonly Reading[], name: string): Reading[] {
  return readings.map(([stored, read]) => [fieldOf(stored, name), fieldOf(read, name)]);
}

/** True if the schema has dropped a field, at any depth. */
function hidesFields([stored, read]: Reading): boolean {
  if (Array.isArray(stored)) return itemsOf([[stored, read]]).some(hidesFields);
  if (!isFields(stored) || !isFields(read)) return false;
  return Object.keys(stored).some((name) => !(name in read) || hidesFields([stored[name], read[name]]));
}

function fieldOf(whole: unknown, name: string): unknown {
  return (whole as Fields | null | undefined)?.[name];
}

function idOf(item: unknown): unknown {
  return fieldOf(item, 'id') ?? fieldOf(item, '_id');
}

function hasOtherId(read: unknown, next: unknown): boolean {
  return idOf(read) !== undefined && !isEqual(idOf(read), idOf(next));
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
  // Compare by content, because a schema may turn a list into a `Set`, or a plain object into a class instance.
  const content =
    typeof readBack === 'object' && readBack !== null && !isFields(readBack) ? contentOf(readBack) : readBack;
  const isList = Array.isArray(next) && Array.isArray(content) && next.length === content.length;
  if (!isList && !(isFields(next) && isFields(content))) return [];
  for (const [name, part] of Object.entries(next)) {
    const partOf = ([stored, read]: Reading): Reading => [fieldOf(stored, name), fieldOf(read, name)];
    // An untouched item is checked too, because a schema that sorts could have matched it with another stored item.
    const olds = before.map(partOf).filter(([, read]) => !isList || !isEqual(read, part));
    const path = alteredPath(partOf(wanted), (content as Fields)[name], olds);
    if (path !== undefined) return [name, ...path];
  }
  return undefined;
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
function contentOf(value: object): unknown {
  if (Symbol.iterator in value) return [...(value as Iterable<unknown>)];
  if ('toJSON' in value) return (value.toJSON as () => unknown)();
  return Object.keys(value).length > 0 ? { ...value } : Symbol();
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && isPlain(value);
}
