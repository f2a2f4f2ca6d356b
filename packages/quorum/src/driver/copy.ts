/**
 * Deep copies of values. `structuredClone` does not fit: it turns a Buffer into a Uint8Array, and drops the class of an
 * object with its `toJSON`, so stores would get other data than the caller gave.
 */

/** @param orElse returns the stand-in for an object whose state is hidden, such as a URL or an object with private fields */
export function copyOf<Value>(value: Value, orElse: (hidden: object) => unknown): Value {
  const copies = new Map<object, unknown>();

  function copy(given: unknown): unknown {
    if (typeof given !== 'object' || given === null) return given;
    if (copies.has(given)) return copies.get(given);
    // Unlike `instanceof`, the tag also recognises objects from another realm, such as a test runner's sandbox or an iframe.
    const tag = Object.prototype.toString.call(given).slice(8, -1);
    // Use the `slice` of Uint8Array, because a Buffer's own `slice` shares memory instead of copying.
    if (ArrayBuffer.isView(given) && tag !== 'DataView') return Uint8Array.prototype.slice.call(given);
    if (tag === 'ArrayBuffer') return (given as ArrayBuffer).slice(0);
    if (tag === 'RegExp') return new RegExp(given as RegExp);
    const made = emptyLike(given, tag);
    if (made === undefined) return orElse(given);
    copies.set(given, made);
    if (made instanceof Map) for (const [key, item] of given as typeof made) made.set(copy(key), copy(item));
    if (made instanceof Set) for (const item of given as typeof made) made.add(copy(item));
    for (const name of Reflect.ownKeys(given)) {
      const enumerable = Object.prototype.propertyIsEnumerable.call(given, name);
      const configurable = !(tag === 'Array' && name === 'length');
      Object.defineProperty(made, name, {
        value: copy(Reflect.get(given, name)),
        enumerable,
        configurable,
        writable: true,
      });
    }
    return Object.setPrototypeOf(made, Reflect.getPrototypeOf(given)) as unknown;
  }

  return copy(value) as Value;
}

/** Returns an empty object of the same type, or undefined if the object has state outside its properties. */
function emptyLike(given: object, tag: string): object | undefined {
  if (hasPrivateFields(given)) return undefined;
  if (tag === 'Array') return [];
  if (tag === 'Map') return new Map();
  if (tag === 'Set') return new Set();
  // oxlint-disable-next-line no-restricted-globals -- A copy of a date reads no clock.
  if (tag === 'Date') return new Date(given as Date);
  return tag === 'Object' || tag === 'Error' || Object.keys(given).length > 0 ? {} : undefined;
}

/** Inspects the source text of the class, because private fields are invisible to reflection. */
function hasPrivateFields(given: object): boolean {
  const prototype = Reflect.getPrototypeOf(given);
  if (prototype === null || prototype === Object.prototype || prototype === Array.prototype) return false;
  return String(prototype.constructor).includes('this.#') || hasPrivateFields(prototype);
}
