/** The changes of a patch. `remove` removes a field. `undefined` never does, because it is also the value of a field that a request lacks. */
import type { Remove } from '@kv/client-sdk';
import { CollectionError } from '../base/errors.ts';
import { type Path, valueAt } from '../format/paths.ts';
import { type Fields, fromJson, isFields, toJson } from '../format/values.ts';

/** As the value of a field in a patch, it removes that field. It is the same value as the client's `remove`. */
export const remove = /* @__PURE__ */ Symbol.for('kv.remove') as Remove;

export interface Changes {
  /** A deep copy, in which `undefined` stands for a field that must go. */
  readonly fields: Fields;
  /** The fields that the caller gave as `undefined`, at any depth outside lists. */
  readonly missing: readonly Path[];
  /** The caller's own object, whose inner objects may come from the argument of its function. */
  readonly original: Fields;
}

/** @throws CollectionError INVALID_ARGUMENT */
export function changesOf(given: Fields): Changes {
  const fields = Object.fromEntries(
    Object.entries(given).map(([name, value]) => [name, value === remove ? undefined : value]),
  );
  return {
    fields: { ...fields, ...(fromJson(toJson(fields)) as Fields) },
    missing: undefinedIn(given, []),
    original: given,
  };
}

/** @throws CollectionError INVALID_ARGUMENT if an undefined field would erase a stored one */
export function checkErasesNothing(
  { missing }: Changes,
  stored: Fields,
  names: { collection: string; id: string },
): void {
  const path = missing.find((each) => each[0] !== 'id' && valueAt(stored, each) !== undefined);
  if (path === undefined) return;
  const advice =
    path.length === 1
      ? 'leave the field out to keep it, or pass the export remove to remove it'
      : `a patch replaces all of ${path[0]}, so pass the stored field to keep it, or leave the field out to remove it`;
  const message = `${path.join('.')} in a patch must have a value, got undefined: ${advice}`;
  throw new CollectionError('INVALID_ARGUMENT', message, names);
}

function undefinedIn(value: unknown, path: Path): Path[] {
  if (value === undefined) return [path];
  return isFields(value) ? Object.entries(value).flatMap(([name, field]) => undefinedIn(field, [...path, name])) : [];
}
