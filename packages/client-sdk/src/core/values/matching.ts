/**
 * Finds the stored object for each object in the result of a function, and builds the value to store.
 *
 * Below the value itself, only the same object keeps its hidden fields. At its old place, that is an object that is unchanged, was changed in
 * place, was spread, or has the same id. At another place, it is the object itself or a spread of it. If hidden fields would vanish while an
 * unknown object appears that may be their owner, the result is in doubt.
 */
import type { Origins } from './origins.ts';
import {
  acrossRows,
  childrenOf,
  fieldOf,
  type Fields,
  hasOtherId,
  hiddenFieldOf,
  hidesFields,
  idOf,
  isEqual,
  isFields,
  isObject,
  itemsOf,
  partsOf,
  type Reading,
  take,
} from './readings.ts';

export class Matching {
  /** The result with the stored form of every untouched part, and with the hidden fields of the objects that are still the same. */
  readonly form: unknown;
  /** A stored object with hidden fields, if it is unclear whether the result changes or replaces that object. */
  doubt: Reading | undefined;
  /** The stored objects that an unknown object of the result may be a spread of. Only their marks could tell. */
  readonly unclear: Set<unknown> = new Set();
  readonly #origins: Origins;
  readonly #hasHiddenFields: boolean;
  /** The stored objects that the result still has. Of an untouched part, `#untouched` has only the outermost. */
  readonly #kept = new Set<unknown>();
  readonly #untouched = new Set<unknown>();
  /** The objects of the result that have no origin. `isReplacement` tells that their field had an object before. */
  #unknown: { readonly object: object; readonly isReplacement: boolean }[] = [];
  /** The stored objects with hidden fields that have left their places. Undefined in the first pass, which finds them. */
  #left: Set<unknown> | undefined;

  constructor(next: unknown, origins: Origins, hasHiddenFields = true) {
    const { readings } = origins;
    this.#origins = origins;
    this.#hasHiddenFields = hasHiddenFields;
    this.form = this.#formOf(next, readings);
    const left = hasHiddenFields ? this.#missing(readings, true) : [];
    if (left.length === 0) return;
    const suspects = this.#missing(readings, false);
    this.#left = new Set(left.map(([stored]) => stored));
    this.#unknown = [];
    this.form = this.#formOf(next, readings);
    for (const old of suspects.filter((each) => this.#mayHaveMoved(each))) this.unclear.add(old[0]);
    this.doubt ??= this.#missing(readings, false).find((old) => this.#mayHaveMoved(old));
    if (this.doubt === undefined && this.unclear.size === 0) return;
    for (const old of this.#missing(readings, true)) {
      if (hiddenFieldOf(old) !== undefined && idOf(old[1]) === undefined) this.unclear.add(old[0]);
    }
  }

  /** Returns the stored objects with hidden fields that the result lacks. @param isDeep also looks into such an object if it has an id */
  #missing(readings: readonly Reading[], isDeep: boolean): Reading[] {
    return readings.flatMap((old) => {
      if (this.#untouched.has(old[0]) || !hidesFields(old)) return [];
      const isMissing = isFields(old[0]) && !this.#kept.has(old[0]) && this.#origins.isShown(old);
      const inner = isMissing && !isDeep && idOf(old[1]) !== undefined ? [] : this.#missing(childrenOf(old), isDeep);
      return isMissing ? [old, ...inner] : inner;
    });
  }

  /** True if an unknown object may be a copy of this one. A copy has the same id, and may have gained or lost fields. */
  #mayHaveMoved([, read]: Reading): boolean {
    const hasNamesOf = (part: object, whole: object): boolean =>
      Object.keys(part).length > 0 && Object.keys(part).every((name) => Object.hasOwn(whole, name));
    return this.#unknown.some(({ object, isReplacement }) => {
      if (hasOtherId(read, object)) return false;
      if (isReplacement && idOf(read) === undefined) return isEqual(read, object);
      return hasNamesOf(read as Fields, object) || hasNamesOf(object, read as Fields);
    });
  }

  #formOf(next: unknown, readings: readonly Reading[]): unknown {
    if (this.#left === undefined && readings.every(([stored, read]) => isEqual(stored, read))) return next;
    const untouched = readings.find(([, read]) => isEqual(read, next));
    if (untouched !== undefined) {
      if (typeof next === 'object') for (const [stored] of readings) this.#untouched.add(stored);
      return untouched[0];
    }
    if (Array.isArray(next)) return acrossRows(next, itemsOf(readings), (list, items) => this.#itemsOf(list, items));
    if (!isFields(next)) return next;
    const objects = readings.filter((reading) => reading.every(isFields)) as (readonly [Fields, Fields])[];
    for (const [stored] of objects) this.#kept.add(stored);
    const fields = new Map(objects.flatMap(([stored]) => Object.entries(stored)));
    for (const name of new Set([next, ...objects.map(([, read]) => read)].flatMap(Object.keys))) {
      fields.set(name, Object.hasOwn(next, name) ? this.#fieldOf(next[name], partsOf(objects, name)) : undefined);
    }
    return Object.fromEntries(fields);
  }

  #fieldOf(next: unknown, all: readonly Reading[]): unknown {
    if (!isObject(next)) return this.#formOf(next, all);
    const parts = all.filter(([, read]) => idOf(next) === undefined || !hasOtherId(read, next));
    const isSame = (old: Reading): boolean =>
      isEqual(old[1], next) || (isFields(next) && (this.#isCopy(old, next) || hasSameId(old, next)));
    const same = parts.filter(isSame);
    if (same.length > 0) return this.#placed(next, same);
    for (const old of parts.filter((each) => !this.#leavesNoDoubt(each, next))) {
      this.doubt ??= old;
      if (hiddenFieldOf(old) !== undefined) this.unclear.add(old[0]);
    }
    this.#noteUnknown(
      next,
      parts.some(([, read]) => isObject(read)),
    );
    return this.#placed(next, parts);
  }

  /** Returns the form of a field or an item. An object that has moved here brings its own stored form. */
  #placed(next: unknown, olds: readonly Reading[]): unknown {
    const left = this.#left;
    if (left === undefined || olds.some(hidesFields)) return this.#formOf(next, olds);
    const moved = this.#origins.of(next).filter(([stored, read]) => left.has(stored) && !hasOtherId(read, next));
    return this.#formOf(next, moved.length > 0 ? moved : olds);
  }

  #noteUnknown(object: unknown, isReplacement: boolean): void {
    if (this.#left !== undefined && isObject(object) && !this.#hasOrigin(object))
      this.#unknown.push({ object, isReplacement });
  }

  /**
   * True if a new object can take the place of an old one without a guess. It must set the old one's own hidden fields, as the input of a
   * schema that renames fields does. Its inner objects must have an origin or an id, as in a map that was rebuilt with `Object.fromEntries`.
   */
  #leavesNoDoubt(old: Reading, next: object): boolean {
    const [stored, read] = old;
    if (!isFields(stored) || !hidesFields(old)) return true;
    const isKnown = (inner: unknown): boolean =>
      Array.isArray(inner)
        ? inner.every(isKnown)
        : !isObject(inner) || this.#hasOrigin(inner) || idOf(inner) !== undefined;
    return (
      isFields(next) &&
      Object.keys(stored).every((name) => {
        if (!Object.hasOwn(read as Fields, name)) return Object.hasOwn(next, name);
        const [part, inner]: [Reading, unknown] = [[stored[name], fieldOf(read, name)], next[name]];
        if (!hidesFields(part) || isKnown(inner)) return true;
        return isFields(part[0]) && isObject(inner) && this.#leavesNoDoubt(part, inner);
      })
    );
  }

  #hasOrigin(next: unknown): boolean {
    return this.#hasHiddenFields && this.#origins.of(next).length > 0;
  }

  #isCopy([stored, read]: Reading, next: unknown): boolean {
    return this.#origins.of(next).some((source) => source[0] === stored) && !hasOtherId(read, next);
  }

  /** Finds the old item for each new item. Only an item with the same origin, content or id gets the hidden fields of an old item. */
  #itemsOf(next: readonly unknown[], items: readonly Reading[]): unknown[] {
    const [unused, hiding] = [new Set(items), new Set(this.#hasHiddenFields ? items.filter(hidesFields) : [])];
    const found: (Reading | undefined)[] = [];
    const match = (sign: (old: Reading, item: unknown, index: number) => boolean, only?: readonly boolean[]): void => {
      for (const [index, item] of next.entries()) {
        if (only?.[index] !== false) found[index] ??= take(unused, (old) => sign(old, item, index));
      }
    };
    const isSame = (old: Reading, item: unknown): boolean => isEqual(old[1], item);
    const gone = (): Reading[] => [...hiding].filter((old) => unused.has(old) && this.#origins.isShown(old));
    const hasOrigin = next.map((item) => this.#hasOrigin(item));
    match((old, item) => this.#isCopy(old, item) && isSame(old, item), hasOrigin);
    match((old, item) => this.#isCopy(old, item), hasOrigin);
    const isUnknown = (item: unknown, index: number): item is object => isObject(item) && !hasOrigin[index];
    if (gone().length > 0 && next.some(isUnknown) && !haveIds(items))
      for (const [stored] of unused) this.unclear.add(stored);
    if (hiding.size < items.length) match((old, item) => !hiding.has(old) && isSame(old, item));
    if (hiding.size > 0) match(isSame);
    match(hasSameId);
    const lost = gone();
    for (const [index, item] of this.#hasHiddenFields ? next.entries() : []) {
      if (!isUnknown(item, index)) continue;
      const old = found[index];
      if (old === undefined) this.#noteUnknown(item, false);
      // If several items look the same, their content cannot tell which one has stayed.
      this.doubt ??= lost.find((each) =>
        old === undefined
          ? !hasOtherId(each[1], item) && !this.#leavesNoDoubt(each, item)
          : isSame(each, item) && !isEqual(each[0], old[0]),
      );
    }
    // The last two signs are guesses. They find the stored form of converted fields, which the caller checks by reading it back.
    const telling = Object.keys(items[0]?.[1] ?? {}).find(
      (name) => new Set(items.map(([, read]) => fieldOf(read, name))).size === items.length,
    );
    const isAlike = ([, read]: Reading, item: unknown): boolean =>
      telling !== undefined && !hasOtherId(read, item) && isEqual(fieldOf(read, telling), fieldOf(item, telling));
    match((old, item) => !hiding.has(old) && isAlike(old, item));
    match((old, _, index) => !hiding.has(old) && items.length === next.length && old === items[index]);
    return next.map((item, index) => this.#placed(item, found[index] === undefined ? [] : [found[index]]));
  }
}

function hasSameId([, read]: Reading, next: unknown): boolean {
  return idOf(next) !== undefined && isEqual(idOf(read), idOf(next));
}

/** True if each item has an id of its own. */
function haveIds(items: readonly Reading[]): boolean {
  const ids = new Set(items.map(([, read]) => idOf(read)));
  return ids.size === items.length && !ids.has(undefined);
}
