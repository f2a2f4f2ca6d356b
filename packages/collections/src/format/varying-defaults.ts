/** Finds the fields of a schema's input whose defaults differ from run to run, such as a random id or the present time. */
import type { StandardSchema } from '@kv/client-sdk';
import { isTemporalTime } from '@kv/client-sdk/internal/temporal';
import { describeInput } from './declared-defaults.ts';
import { differences, isContainer, type Path, shapeOf, valueAt } from './paths.ts';
import { isFields } from './values.ts';

/** The way to a field. `null` stands for each item of a list or a map. */
type Pattern = readonly (string | null)[];

const patternsOf = new WeakMap<StandardSchema, readonly Pattern[]>();
/** The defaults of each schema that have proved constant, by the shapes of their paths. */
const constantsOf = new WeakMap<StandardSchema, Map<string, unknown>>();
const dayMs = 86_400_000;
/** Ends the wait for the next millisecond if a test has stopped the clock. */
const maxDescriptions = 100;
/** The minimum exposes a random choice among few values. The maximum ends the wait if a test has stopped the clock. */
const [minReruns, maxReruns] = [20, 5_000];

/** Returns the paths at which the input leaves such a field to its default. */
export function varyingDefaults(schema: StandardSchema, input: unknown): Path[] {
  const patterns = patternsOf.get(schema) ?? findPatterns(schema);
  patternsOf.set(schema, patterns);
  return patterns.flatMap((pattern) => absentAt(input, pattern, []));
}

/**
 * Returns the first path at which the output has a default that may differ at a later read.
 * @param rerun returns the output of another run of the schema on the same input
 */
export async function firstVarying(
  schema: StandardSchema,
  output: unknown,
  paths: readonly Path[],
  rerun: () => Promise<unknown>,
): Promise<Path | undefined> {
  const constants = constantsOf.get(schema) ?? new Map<string, unknown>();
  constantsOf.set(schema, constants);
  const differsIn = (value: unknown, path: Path): boolean => differences(valueAt(output, path), value).length > 0;
  const open = paths.filter((path) => differsIn(constants.get(shapeOf(path)), path));
  let varying = open.find((path) => mayFollowClock(valueAt(output, path)));
  const startMs = Date.now();
  let [latest, isLater]: [unknown, boolean] = [output, false];
  for (let runs = 0; open.length > 0 && !varying && runs < (isLater ? minReruns : maxReruns); runs += 1) {
    isLater = Date.now() !== startMs;
    const again = await rerun();
    varying = open.find((path) => differsIn(valueAt(again, path), path));
    latest = again;
  }
  if (varying === undefined) for (const path of open) constants.set(shapeOf(path), valueAt(latest, path));
  return varying;
}

/**
 * A default such as the present day changes too slowly for two runs to show it. So this is true of the present time, and of an object that a
 * record cannot hold, because it may stand for a time.
 */
function mayFollowClock(value: unknown): boolean {
  if (value instanceof Date) return isNow(value.getTime());
  if (isTemporalTime(value)) return isNow(Reflect.get(value, 'epochMilliseconds'));
  if (typeof value !== 'object' || value === null) return isNow(value);
  if (value instanceof Set || value instanceof Map) return [...value].some(mayFollowClock);
  return isContainer(value) ? Object.values(value).some(mayFollowClock) : !(value instanceof Uint8Array);
}

function findPatterns(schema: StandardSchema): Pattern[] {
  const describe = (): Field[] => [...fieldsIn(describeInput(schema), [])];
  const first = describe();
  if (first.every(({ value }) => value === undefined)) return [];
  // A default that reads the clock differs only in another millisecond.
  const startMs = Date.now();
  for (let count = 0; Date.now() === startMs && count < maxDescriptions; count += 1) describe();
  const second = describe();
  const varies = ({ value }: Field, at: number): boolean =>
    isNow(value) || JSON.stringify(value) !== JSON.stringify(second[at]?.value);
  // Another branch of a union may declare the same field without such a default.
  const steady = new Set(first.filter((field, at) => !varies(field, at)).map(({ pattern }) => JSON.stringify(pattern)));
  return first.map(({ pattern }) => pattern).filter((pattern) => !steady.has(JSON.stringify(pattern)));
}

/** Two runs agree on the present day, and may agree on the present time. */
function isNow(value: unknown): boolean {
  const times =
    typeof value === 'string' ? [Date.parse(value)] : typeof value === 'number' ? [value, value * 1000] : [];
  return times.some((ms) => Math.abs(ms - Date.now()) < dayMs);
}

interface Field {
  readonly pattern: Pattern;
  /** The declared default, if the field has one. */
  readonly value: unknown;
}

/** @param part a part of a JSON Schema */
function* fieldsIn(part: unknown, at: Pattern): Generator<Field> {
  if (!isFields(part)) return;
  for (const [name, field] of Object.entries(isFields(part['properties']) ? part['properties'] : {})) {
    yield { pattern: [...at, name], value: isFields(field) ? field['default'] : undefined };
    yield* fieldsIn(field, [...at, name]);
  }
  for (const item of [part['items'], part['additionalProperties']]) yield* fieldsIn(item, [...at, null]);
  for (const branch of [part['anyOf'], part['oneOf'], part['allOf']].flat()) yield* fieldsIn(branch, at);
}

function absentAt(value: unknown, [step, ...rest]: Pattern, path: Path): Path[] {
  if (step === undefined) return value === undefined ? [path] : [];
  if (!isContainer(value)) return [];
  const names = step === null ? Object.keys(value) : [step];
  return names.flatMap((name) => absentAt(Reflect.get(value, name), rest, [...path, name]));
}
