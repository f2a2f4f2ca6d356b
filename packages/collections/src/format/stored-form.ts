/**
 * Decides what is stored for a value that a schema has accepted. The schema runs again at each read, and must then return
 * the same output. So defaults are stored, because one such as the present time would differ. Fields that the schema does
 * not declare are not stored, because they would appear when a later schema declares them.
 *
 * Most schemas read their output back unchanged, and then the output is stored. For one that converts its input, the
 * input is stored. A Standard Schema does not tell which fields it declares, so this module asks it with trial values.
 */
import type { StandardSchema } from '@kv/client-sdk';
import { CollectionError } from '../base/errors.ts';
import { stepsOf } from '../base/schema.ts';
import { declaredDefaults } from './declared-defaults.ts';
import { differences, fieldsBelow, type Path, replaced, shapeOf, valueAt, within } from './paths.ts';
import { type Fields, fromJson, isFields, setField, toJson } from './values.ts';
import { firstVarying, varyingDefaults } from './varying-defaults.ts';

export interface StoredForm<Output> {
  /** In the JSON form that `toJson` returns. */
  readonly json: unknown;
  /** The value that a read returns. It differs from the first output only if the schema makes a value that it cannot read back. */
  readonly output: Output;
  /** The path of a default that may vary and cannot be stored. Each read would generate that default again. */
  readonly unstored?: Path | undefined;
}

/** The defaults and the undeclared fields that trial runs of the schema found in a value. */
export interface Examined<Output> extends Omit<StoredForm<Output>, 'json'> {
  /** The value with the defaults that the schema reads back. */
  readonly completed: unknown;
  /** The paths of its fields that the schema does not declare. */
  readonly undeclared: readonly Path[];
}

/** The schema's output, or else the paths of the issues that it reported. */
type Trial<Output> = { readonly output: Output } | { readonly refused: readonly Path[] };

/** Tests whether a field is declared. A declared field either refuses this value or passes it to the output. */
const foreign = Symbol('not a value of any field');
/** Marks a field that the schema must get as present, with the value `undefined`. */
const explicitUndefined = Symbol('undefined');
/** Bounds the time that a value with thousands of different field names takes. Fields that stay undecided are left as they are. */
const maxTests = 100;

/**
 * @param input as JSON
 * @param kept the fields of the input that come from the stored record. Nothing is removed from them.
 */
export async function storedForm<Output>(
  schema: StandardSchema<unknown, Output>,
  input: unknown,
  output: Output,
  kept?: Fields,
): Promise<StoredForm<Output>> {
  const whole = jsonOf(kept === undefined ? output : { ...output, ...(withDefaults(kept, output) as Fields) });
  if (JSON.stringify(whole) === JSON.stringify(input)) return { json: input, output };
  const moved = varyingDefaults(schema, input).filter((path) => valueAt(output, path) === undefined);
  const unstored = moved.length === 0 ? undefined : await firstDeclared(schema, fromJson(input), moved);
  if (whole !== undefined && (await yields(schema, fromJson(whole), output))) return { json: whole, output, unstored };

  const examined = await examine(schema, fromJson(input), output, kept);
  if (examined === undefined) return { json: input, output, unstored };
  const { completed, undeclared, ...rest } = examined;
  return {
    ...rest,
    unstored: rest.unstored ?? unstored,
    json: toJson(replaced(completed, undeclared, () => undefined)),
  };
}

/**
 * A default that a transform renames has no place in the output from which it could be stored. This returns the first path that the schema
 * checks for this input, because another branch of a union may have declared the field.
 */
async function firstDeclared(
  schema: StandardSchema,
  input: unknown,
  paths: readonly Path[],
): Promise<Path | undefined> {
  for (const path of [...new Map(paths.map((each) => [shapeOf(each), each])).values()].slice(0, maxTests)) {
    const accepts = async (value: symbol): Promise<boolean> =>
      'output' in
      (await trial(
        schema,
        replaced(input, [path], () => value),
      ));
    if (!(await accepts(foreign)) && (await accepts(explicitUndefined))) return path;
  }
  return undefined;
}

/** @param subject names the value in the message @throws CollectionError SCHEMA if a default cannot be stored */
export function checkDefaults(
  { unstored }: Pick<StoredForm<unknown>, 'unstored'>,
  subject: string,
  names: { readonly collection: string; readonly id: string },
): void {
  if (unstored === undefined) return;
  const found = `the default of ${unstored.join('.')} in ${subject} may vary between reads, and cannot be stored in a form that the schema reads back`;
  const advice =
    'set the field, or let the schema keep its name and accept its own default as JSON, a date, a BigInt or bytes';
  throw new CollectionError('SCHEMA', `${found}: ${advice}`, names);
}

/** Returns undefined if the schema refuses the value at its second run. @param kept fields that never count as undeclared */
export async function examine<Output>(
  schema: StandardSchema<unknown, Output>,
  given: unknown,
  output: Output,
  kept?: Fields,
): Promise<Examined<Output> | undefined> {
  const { completed, unstored } = await withReadableDefaults(schema, given, output);
  const read = await trial(schema, completed);
  if ('refused' in read) return undefined;
  const isUnstable = within(differences(output, read.output));
  const suspects = differences(given, output)
    .flatMap((path) => fieldsBelow(completed, path))
    .filter((path) => !isUnstable(path))
    .filter((path) => kept === undefined || valueAt(kept, path) === undefined);
  const undeclared = await accepted(suspects, async (paths) => {
    for (const value of [foreign, undefined]) {
      const result = await trial(
        schema,
        replaced(completed, paths, () => value),
      );
      if ('refused' in result) return result.refused;
      const changed = differences(output, result.output).filter((path) => !isUnstable(path));
      if (changed.length > 0) return changed;
    }
    return undefined;
  });
  return { completed, undeclared, output: read.output, unstored };
}

/** Returns true if the schema turns the value into this output. */
export async function yields(schema: StandardSchema, value: unknown, output: unknown): Promise<boolean> {
  const result = await trial(schema, value);
  return 'output' in result && differences(result.output, output).length === 0;
}

/** Runs the schema on a value that it may not expect, so an exception counts as a refusal. */
export async function trial<Output>(schema: StandardSchema<unknown, Output>, value: unknown): Promise<Trial<Output>> {
  try {
    // A schema may change its input.
    const result = await schema['~standard'].validate(copyOf(value));
    if (result.issues === undefined) return { output: result.value };
    return { refused: result.issues.map((issue) => stepsOf(issue).map(String)) };
  } catch {
    return { refused: [] };
  }
}

/** Adds the fields that only the output has, if the schema reads them back. A default may have to be converted to input first. */
async function withReadableDefaults(
  schema: StandardSchema,
  input: unknown,
  output: unknown,
): Promise<Pick<Examined<unknown>, 'completed' | 'unstored'>> {
  const missing = differences(input, output).filter((path) => valueAt(input, path) === undefined);
  if (missing.length === 0) return { completed: input };
  const read = await trial(schema, input);
  const unstable = 'output' in read ? differences(output, read.output) : [];
  // Adding a default may change the output only in fields that the input lacks, or that differ between runs of the
  // schema.
  const isOpen = within([...missing, ...unstable]);
  let completed = input;
  /** Returns the paths that it could not add. */
  const add = async (all: readonly Path[], formOf: (value: unknown, path: Path) => unknown): Promise<Path[]> => {
    const valueOf = (path: Path): unknown => formOf(valueAt(output, path), path);
    const storable = all.filter((path) => jsonOf(valueOf(path)) !== undefined);
    const readable = await accepted(storable, async (paths) => {
      const result = await trial(schema, replaced(completed, paths, valueOf));
      if ('refused' in result) return result.refused;
      const isAdded = within(paths);
      const changed = differences(output, result.output).filter((path) => isAdded(path) || !isOpen(path));
      return changed.length > 0 ? changed : undefined;
    });
    completed = replaced(completed, readable, valueOf);
    return all.filter((path) => valueAt(completed, path) === undefined);
  };
  // The id need not be stored as a field, because the key of the record contains it.
  const unread = (await add(missing, (value) => value)).filter((path) => path.join() !== 'id');
  const defaults = await defaultsAmong(schema, input, unread, within(unstable));
  let left = await add(await add(defaults, textOf), listOf);
  if (left.length === 0) return { completed };
  const declared = declaredDefaults(schema);
  const formsOf = (path: Path): unknown[] => declared.get(path.at(-1) ?? '') ?? [];
  for (let at = 0; left.some((path) => at < formsOf(path).length); at += 1)
    left = await add(left, (_, path) => formsOf(path)[at]);
  // Every read gets a constant default again, so it need not be stored.
  const rerun = async (): Promise<unknown> => {
    const result = await trial(schema, input);
    return 'output' in result ? result.output : undefined;
  };
  return { completed, unstored: await firstVarying(schema, output, left, rerun) };
}

/**
 * Returns the paths that are defaults, and not fields that a transform derives. A field with a default is one that the
 * schema validates, and for which it accepts undefined.
 */
async function defaultsAmong(
  schema: StandardSchema,
  input: unknown,
  paths: readonly Path[],
  isUnstable: (path: Path) => boolean,
): Promise<Path[]> {
  const shapes = new Set<string>();
  for (const [shape, path] of [...new Map(paths.map((each) => [shapeOf(each), each]))].slice(0, maxTests)) {
    const tryWith = (value: symbol): Promise<Trial<unknown>> =>
      trial(
        schema,
        replaced(input, [path], () => value),
      );
    const tried = await tryWith(foreign);
    // A strict object refuses each field that it does not declare, also an undefined one. So does ArkType for a field with a default.
    const isDefault =
      'output' in tried
        ? valueAt(tried.output, path) === foreign
        : isUnstable(path) || 'output' in (await tryWith(explicitUndefined));
    if (isDefault) shapes.add(shape);
  }
  return paths.filter((path) => shapes.has(shapeOf(path)));
}

/** Converts a value to the text from which schemas make numbers, dates, URLs and the like. */
function textOf(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return String(value);
  return 'toJSON' in value && typeof value.toJSON === 'function' ? (value.toJSON as () => unknown)() : undefined;
}

/** Converts a set or a map to the list from which schemas make it. */
function listOf(value: unknown): unknown {
  return value instanceof Set || value instanceof Map ? [...value] : undefined;
}

/**
 * Returns the paths that pass a test together. It drops those that a failed test names, and otherwise splits the list.
 * The same field of all items of a list stays in one part, so a long list needs no more tests than a short one.
 * @param test returns undefined if all paths pass, or else the paths at which something went wrong
 */
export async function accepted(
  all: readonly Path[],
  test: (paths: readonly Path[]) => Promise<readonly Path[] | undefined>,
): Promise<readonly Path[]> {
  let passed: readonly Path[] = [];
  const parts = [all];
  for (let tests = 0, paths = parts.pop(); paths !== undefined && tests < maxTests; paths = parts.pop()) {
    if (paths.length === 0) continue;
    tests += 1;
    const faults = await test([...passed, ...paths]);
    if (faults === undefined) passed = [...passed, ...paths];
    else parts.push(...partsToRetry(paths, faults));
  }
  return passed;
}

function partsToRetry(paths: readonly Path[], faults: readonly Path[]): Path[][] {
  const shapes = [...new Set(paths.map(shapeOf))];
  const [named, isBelowFault] = [new Set(faults.map((path) => JSON.stringify(path))), within(faults)];
  // For a union, the schema reports only the path of the union itself. Blame a field below that path only if no other
  // field was tried.
  const others = paths.filter((path) => !(shapes.length === 1 ? isBelowFault(path) : named.has(JSON.stringify(path))));
  if (others.length < paths.length) return [others];
  if (shapes.length === 1) return [];
  const first = new Set(shapes.slice(0, shapes.length >> 1));
  return [false, true].map((isFirst) => paths.filter((path) => first.has(shapeOf(path)) === isFirst));
}

/** Adds the fields that only the output has, at any depth. */
function withDefaults(input: unknown, output: unknown): unknown {
  if (Array.isArray(input) && Array.isArray(output)) return input.map((item, at) => withDefaults(item, output[at]));
  if (!isFields(input) || !isFields(output)) return input;
  const given = Object.entries(input).map(([name, field]) => [name, withDefaults(field, output[name])] as const);
  return { ...output, ...Object.fromEntries(given) };
}

function copyOf(value: unknown): unknown {
  if (value === explicitUndefined) return undefined;
  if (Array.isArray(value)) return value.map(copyOf);
  if (!isFields(value)) return value instanceof Date ? new Date(value) : value;
  const copy = {};
  for (const name of Object.keys(value)) setField(copy, name, copyOf(value[name]));
  return copy;
}

/** Returns undefined for a value that cannot be stored. */
function jsonOf(value: unknown): unknown {
  try {
    return toJson(value);
  } catch {
    return undefined;
  }
}
