/**
 * Decides what is stored for a value that a schema has accepted. The schema runs again at each read, and must then return
 * the same output. So defaults are stored, because one such as the present time would differ. Fields that the schema does
 * not declare are not stored, because they would appear when a later schema declares them.
 *
 * Most schemas read their output back unchanged, and then the output is stored. For one that converts its input, the
 * input is stored. A Standard Schema does not tell which fields it declares, so this module asks it with trial values.
 */
import type { StandardSchema } from '@kv/client-sdk';
import { stepsOf } from '../base/schema.ts';
import { differences, fieldsBelow, type Path, replaced, valueAt, within } from './paths.ts';
import { type Fields, fromJson, isFields, setField, toJson } from './values.ts';

export interface StoredForm<Output> {
  /** As JSON. */
  readonly json: unknown;
  /** The value that a read returns. It differs from the first output only if the schema makes a value that it cannot read back. */
  readonly output: Output;
}

/** The schema's output, or else the paths of its complaints. */
type Trial<Output> = { readonly output: Output } | { readonly refused: readonly Path[] };

/** No declared field takes this value, unless it takes any, and then the value shows in the output. */
const foreign = Symbol('not a value of any field');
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
  if (whole !== undefined && (await yields(schema, fromJson(whole), output))) return { json: whole, output };

  const given = fromJson(input);
  const completed = await withReadableDefaults(schema, given, output);
  const read = await trial(schema, completed);
  if ('refused' in read) return { json: input, output };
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
  return { json: toJson(replaced(completed, undeclared, () => undefined)), output: read.output };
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

/** Adds the fields that only the output has, if the schema reads them back as they are. */
async function withReadableDefaults(schema: StandardSchema, input: unknown, output: unknown): Promise<unknown> {
  const adding = (paths: readonly Path[]): unknown => replaced(input, paths, (path) => valueAt(output, path));
  const missing = differences(input, output).filter(
    (path) => valueAt(input, path) === undefined && jsonOf(valueAt(output, path)) !== undefined,
  );
  const read = await trial(schema, input);
  // An added field must not change what the input alone determines.
  const isOpen = within([...missing, ...('output' in read ? differences(output, read.output) : [])]);
  const readable = await accepted(missing, async (paths) => {
    const result = await trial(schema, adding(paths));
    if ('refused' in result) return result.refused;
    const isAdded = within(paths);
    const changed = differences(output, result.output).filter((path) => isAdded(path) || !isOpen(path));
    return changed.length > 0 ? changed : undefined;
  });
  return adding(readable);
}

/**
 * Returns the paths that pass a test together. It drops those that a failed test names, and otherwise splits the list.
 * The same field of all items of a list stays in one part, so a long list needs no more tests than a short one.
 * @param test returns undefined if all paths pass, or else the paths at which something went wrong
 */
async function accepted(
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
  const shapeOf = (path: Path): string => JSON.stringify(path.map((step) => (/^\d+$/.test(step) ? 0 : step)));
  const shapes = [...new Set(paths.map(shapeOf))];
  const [named, isBelowFault] = [new Set(faults.map((path) => JSON.stringify(path))), within(faults)];
  // A union names only itself. That blames a field below it only if no other field was tried.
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
