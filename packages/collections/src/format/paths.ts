/** Compares and changes nested values by the paths of their fields. */
import { type Fields, isFields } from './values.ts';

/** The names and positions that lead to a field. */
export type Path = readonly string[];

export function valueAt(value: unknown, path: Path): unknown {
  return path.reduce(fieldOf, value);
}

/** Returns a test for paths that are one of these, or lie below one. */
export function within(starts: readonly Path[]): (path: Path) => boolean {
  const known = new Set(starts.map((start) => JSON.stringify(start)));
  return (path) => known.has('[]') || path.some((_, at) => known.has(JSON.stringify(path.slice(0, at + 1))));
}

/** Returns a copy in which the fields at these paths have new values. `undefined` removes a field of an object. */
export function replaced(value: unknown, paths: readonly Path[], valueOf: (path: Path) => unknown, depth = 0): unknown {
  const whole = paths.find((path) => path.length === depth);
  if (whole !== undefined) return valueOf(whole);
  if (paths.length === 0 || !isContainer(value)) return value;
  const groups = Map.groupBy(paths, (path) => path[depth] ?? '');
  const fields = new Map(Object.entries(value));
  for (const [name, group] of groups) fields.set(name, replaced(fields.get(name), group, valueOf, depth + 1));
  if (Array.isArray(value)) return [...fields.values()];
  return Object.fromEntries([...fields].filter(([, field]) => field !== undefined));
}

/** Returns the paths at which the values differ. No path begins with another one. */
export function differences(a: unknown, b: unknown, path: Path = []): Path[] {
  if (!(isFields(a) && isFields(b)) && !(Array.isArray(a) && Array.isArray(b) && a.length === b.length)) {
    return isSame(a, b) ? [] : [path];
  }
  const names = new Set([...Object.keys(a), ...Object.keys(b)]);
  return [...names].flatMap((name) => differences(fieldOf(a, name), fieldOf(b, name), [...path, name]));
}

/** Returns the paths of all fields of objects at or below this path. */
export function fieldsBelow(root: unknown, path: Path): Path[] {
  const value = valueAt(root, path);
  const isField = path.length > 0 && value !== undefined && isFields(valueAt(root, path.slice(0, -1)));
  const inner = isContainer(value) ? Object.keys(value).flatMap((name) => fieldsBelow(root, [...path, name])) : [];
  return isField ? [path, ...inner] : inner;
}

/** Returns the path without its list positions, so that the same field of all items has one shape. */
export function shapeOf(path: Path): string {
  return JSON.stringify(path.map((step) => (/^\d+$/.test(step) ? 0 : step)));
}

export function isContainer(value: unknown): value is Fields | readonly unknown[] {
  return Array.isArray(value) || isFields(value);
}

function fieldOf(value: unknown, name: string): unknown {
  return isContainer(value) && Object.hasOwn(value, name) ? Reflect.get(value, name) : undefined;
}

/** Compares instances of any class by content. An instance without visible state equals only itself. */
function isSame(a: unknown, b: unknown): boolean {
  if (a === b || Object.is(a, b)) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (isContainer(a) || isContainer(b) || a.constructor.name !== b.constructor.name) return false;
  const state = stateOf(a);
  return state !== undefined && differences(state, stateOf(b)).length === 0;
}

function stateOf(instance: object): unknown {
  if (instance instanceof Uint8Array) return instance.join();
  if (Symbol.iterator in instance) return [...(instance as Iterable<unknown>)];
  if ('toJSON' in instance && typeof instance.toJSON === 'function') return (instance.toJSON as () => unknown)();
  return Object.keys(instance).length > 0 ? { ...instance } : undefined;
}
