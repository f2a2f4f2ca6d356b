/** Remembers from which stored object each object in the argument of a function was read. */
import { acrossRows, fieldOf, isEqual, isFields, isObject, itemsOf, partsOf, type Reading, take } from './readings.ts';

/** The key of a mark. A spread copies the mark, and JSON leaves it out. */
const mark = Symbol('stored object');

/** Selects the stored objects whose counterparts in the argument get a mark. */
export type Marks = (stored: unknown) => boolean;

export class Origins {
  readonly readings: readonly Reading[];
  /** Its keys are the objects of the arguments, and the values of their marks. */
  readonly #sources = new WeakMap<object, readonly Reading[]>();
  readonly #shown = new Set<unknown>();

  constructor(readings: readonly Reading[]) {
    this.readings = readings;
  }

  /** Returns the readings of an object of the argument, or of a spread of a marked one. Any other value has none. */
  of(value: unknown): readonly Reading[] {
    if (!isObject(value)) return [];
    return this.#sources.get(value) ?? this.#sources.get(Reflect.get(value, mark) as object) ?? [];
  }

  /** False for an object of a sibling that `resolve` has left out. */
  isShown([stored]: Reading): boolean {
    return this.readings.length === 1 || this.#shown.has(stored);
  }

  /** Returns a copy of an argument, and notes the origins of its objects. Marks need a copy, because a schema may have frozen its output. */
  track<Value>(argument: Value, marks: Marks): Value {
    return this.#tracked(argument, this.readings, marks) as Value;
  }

  /** Gives the objects of a deep copy the origins of their originals. */
  inherit(original: unknown, copy: unknown): void {
    if (!Array.isArray(copy) && !isFields(copy)) return;
    this.#sources.set(copy, this.of(original));
    for (const [name, part] of Object.entries(copy)) this.inherit(fieldOf(original, name), part);
  }

  #tracked(value: unknown, readings: readonly Reading[], marks: Marks): unknown {
    if (Array.isArray(value))
      return acrossRows(value, itemsOf(readings), (list, items) => this.#trackedItems(list, items, marks));
    if (!isFields(value)) return value;
    const copy = { ...value };
    for (const [name, field] of Object.entries(value)) {
      if (typeof field !== 'object') continue;
      const parts = partsOf(readings, name).filter(([stored]) => typeof stored === 'object');
      // An object that `resolve` has merged comes from all siblings.
      const equal = parts.length > 1 && isFields(field) ? parts.filter(([, read]) => isEqual(read, field)) : [];
      copy[name] = this.#trackedPart(field, equal.length > 0 ? equal : parts, marks);
    }
    return copy;
  }

  #trackedItems(list: readonly unknown[], items: readonly Reading[], marks: Marks): unknown[] {
    const unused = new Set(items);
    const olds = list.map((item) => take(unused, ([, read]) => isEqual(read, item)));
    // An item that `resolve` has merged may come from any of the remaining ones.
    if (olds.includes(undefined)) for (const [stored] of unused) this.#shown.add(stored);
    return olds.map((old, at) => this.#trackedPart(list[at], old === undefined ? [] : [old], marks));
  }

  #trackedPart(part: unknown, sources: readonly Reading[], marks: Marks): unknown {
    if (sources.length === 0) return part;
    for (const [stored] of sources) this.#shown.add(stored);
    const copy = this.#tracked(part, sources, marks);
    if (!isFields(copy)) return copy;
    this.#sources.set(copy, sources);
    if (!sources.some(([stored]) => marks(stored))) return copy;
    const token = {};
    this.#sources.set(token, sources);
    return Object.assign(copy, { [mark]: token });
  }
}
