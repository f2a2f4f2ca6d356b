/**
 * `update` gives its function the output of a schema, and must store an input. A schema cannot be run backwards, so each part that the
 * function left alone is taken from the stored value.
 *
 * Hidden fields are the stored fields that the schema drops. `matching.ts` decides which objects keep them. It recognises a spread only by a
 * mark, which a schema or a deep comparison can notice. So the function first runs on plain data, and with marks only if its result needs them.
 *
 * `patch` of `@kv/collections` imports this file for the same rule, so the file must not import the rest of the client.
 */
import { doubtAbout, hiddenPathIn, type Refuse } from './doubt.ts';
import { Matching } from './matching.ts';
import { type Marks, Origins } from './origins.ts';
import { fieldOf, hidesFields, isEqual, isFields, type Reading } from './readings.ts';

export { isRawJson } from './json-flaw.ts';
export { withoutOldShapes } from './read-back.ts';
export type { Reading, Refuse };

/** The result of one run of the caller's function. */
export interface Run {
  readonly next: unknown;
  /** The function's own result, if `next` is a deep copy of it. */
  readonly original?: unknown;
}

/** Calls the function with a newly read argument, which it first passes through `track`. */
export type Runner<Result extends Run> = (track: <Value>(argument: Value) => Value) => Promise<Result>;

/** A difference that a fair coin makes lasts for this many pairs of runs in 1 of 30,000 calls. */
const maxRounds = 8;

/** Runs the function, and returns the result of its last run with the value to store. */
export async function storedFormOf<Result extends Run>(
  runner: Runner<Result>,
  readings: readonly Reading[],
  refuse: Refuse,
): Promise<[result: Result, form: unknown]> {
  const origins = new Origins(readings);
  if (!readings.some(hidesFields)) {
    const result = await runner((argument) => argument);
    return [result, new Matching(result.next, origins, false).form];
  }
  const run = async (marks: Marks): Promise<[Result, Matching]> => {
    const result = await runner((argument) => origins.track(argument, marks));
    if (result.original !== undefined) origins.inherit(result.original, result.next);
    return [result, new Matching(result.next, origins)];
  };
  let marksAll = false;
  let lasting: Differences | undefined;
  for (let round = 1; ; round += 1) {
    const [plain, { form, doubt, unclear }] = await run(() => false);
    if (doubt === undefined && unclear.size === 0) return [plain, form];
    const giveUp = (old = doubt, options?: ErrorOptions): never => {
      const isMeant = (stored: unknown): boolean => (old ? stored === old[0] : unclear.has(stored));
      return refuse(doubtAbout(hiddenPathIn(readings, isMeant)), options);
    };
    const marks: Marks = (stored) => marksAll || unclear.has(stored);
    const [marked, matching] = await run(marks).catch((cause: unknown) => giveUp(doubt, { cause }));
    if (matching.doubt === undefined && [...matching.unclear].every(marks)) {
      lasting = lastingOf(differencesOf(plain.next, marked.next), lasting);
      if (lasting.size === 0) return [marked, matching.form];
      if (round >= maxRounds) giveUp();
    } else if (marksAll) giveUp(matching.doubt);
    else [marksAll, lasting] = [true, undefined];
  }
}

/** Returns the value to store for a value that no function has made. */
export function storedFormOfValue(next: unknown, readings: readonly Reading[], refuse: Refuse): unknown {
  const { form, doubt } = new Matching(next, new Origins(readings));
  return doubt === undefined ? form : refuse(doubtAbout(hiddenPathIn(readings, (stored) => stored === doubt[0])));
}

/** The values of a run without marks and of a run with marks, by the paths at which they differ. */
type Differences = Map<string, readonly [plain: unknown, marked: unknown]>;

function differencesOf(plain: unknown, marked: unknown, path = '', found: Differences = new Map()): Differences {
  if ((isFields(plain) && isFields(marked)) || (Array.isArray(plain) && Array.isArray(marked))) {
    for (const name of new Set([...Object.keys(plain), ...Object.keys(marked)]))
      differencesOf(fieldOf(plain, name), fieldOf(marked, name), `${path}.${name}`, found);
  } else if (!isEqual(plain, marked)) found.set(path, [plain, marked]);
  return found;
}

/**
 * Returns the differences that the marks may have caused. A time or a random id differs between any two runs, but a function that notices
 * the marks repeats its result on at least one side.
 */
function lastingOf(now: Differences, before: Differences | undefined): Differences {
  if (before === undefined) return now;
  return new Map([...now].filter(([path, sides]) => before.get(path)?.some((old, side) => isEqual(old, sides[side]))));
}
