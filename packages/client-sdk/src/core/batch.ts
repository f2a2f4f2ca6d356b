/**
 * Many operations at once, each with an outcome of its own. There is no message for a batch: each operation goes straight
 * to a replica of its key, all of a turn in one write of the connection, and is answered, repeated and stamped as it is
 * alone. A coordinator that took them all would have to send most of them on.
 */
import type { Entry } from './entry-reader.ts';
import { asKvError, atCaller, KvError } from './errors.ts';
import { type Key, keyText } from './key.ts';
import type { DeleteOptions, ReadOptions, SetOptions } from './options.ts';
import type { WriteResult } from './receipt.ts';

/** One operation of a batch; its options win over those of the batch. */
export type BatchOperation<Input> =
  | ({ readonly type: 'get'; readonly key: Key } & ReadOptions)
  | ({ readonly type: 'set'; readonly key: Key; readonly value: Input } & SetOptions)
  | ({ readonly type: 'delete'; readonly key: Key } & DeleteOptions);

export type BatchResult<Value> =
  | { readonly type: 'get'; readonly entry: Entry<Value> }
  | ({ readonly type: 'set' | 'delete' } & WriteResult);

export type Outcome<Result> =
  | { readonly ok: true; readonly result: Result }
  | { readonly ok: false; readonly error: KvError };

/** Higher: fills the connections of large clusters better. Lower: less memory in flight. */
const atOnce = 64;

/**
 * The outcomes of the operations, in their order. Never rejects: a defect is the outcome of what met it.
 * @param take called for all of them at once; what it returns is called in turn
 */
export async function settleAll<Item, Result>(
  items: readonly Item[],
  take: (item: Item) => () => Promise<Result>,
): Promise<Outcome<Result>[]> {
  const runs = items.map((item) => taken(() => take(item)));
  const outcomes: Outcome<Result>[] = [];
  let next = 0;
  const worker = async (): Promise<void> => {
    for (let index = next++; index < runs.length; index = next++) {
      outcomes[index] = await settle(runs[index] as () => Promise<Result>);
    }
  };
  await Promise.all(Array.from({ length: Math.min(atOnce, runs.length) }, worker));
  return withCallersStack(outcomes);
}

export type Many<Item> = Iterable<Item> | AsyncIterable<Item>;

/** One of many writes. It has its own copy of what the caller gave: a generator may fill the same memory again. */
interface CopiedWrite {
  readonly key: Key;
  /** Takes the write's place among the writes to its key, and returns the function that carries it out. */
  readonly take: () => () => Promise<WriteResult>;
}

/** @throws KvError SOME_FAILED, and what `items` throws */
export async function writeAll<Item>(items: Many<Item>, copy: (item: Item) => CopiedWrite): Promise<WriteResult[]> {
  const keys: Key[] = [];
  const noted = (item: Item): CopiedWrite['take'] => {
    const { key, take } = copy(item);
    keys.push(key);
    return take;
  };
  const outcomes = isAsync(items)
    ? await settleStream(items, noted)
    : await settleAll(copied(items, noted), (take) => take());
  return resultsOf(outcomes, keys, true);
}

function isAsync<Item>(items: Many<Item>): items is AsyncIterable<Item> {
  return Symbol.asyncIterator in Object(items) && !(Symbol.iterator in Object(items));
}

/** Not `Array.from`: it takes an object that is not iterable for an empty list. */
function copied<Item, Copy>(items: Iterable<Item>, copy: (item: Item) => Copy): Copy[] {
  const copies: Copy[] = [];
  for (const item of items) copies.push(copy(item));
  return copies;
}

/** As {@link settleAll}, but it reads an item only when it can begin it. If `items` throws, those under way end first. */
async function settleStream<Item, Result>(
  items: AsyncIterable<Item>,
  copy: (item: Item) => () => () => Promise<Result>,
): Promise<Outcome<Result>[]> {
  const all: Promise<Outcome<Result>>[] = [];
  let underWay = 0;
  let hasRoom: (() => void) | undefined;
  const ended = (): void => {
    underWay -= 1;
    hasRoom?.();
  };
  try {
    for await (const item of items) {
      all.push(settle(taken(copy(item))).finally(ended));
      underWay += 1;
      if (underWay === atOnce) await new Promise<void>((resolve) => (hasRoom = resolve));
    }
  } catch (error) {
    await Promise.all(all);
    throw error;
  }
  return withCallersStack(await Promise.all(all));
}

/** If `take` throws, the operation fails with this error when it is run. */
function taken<Result>(take: () => () => Promise<Result>): () => Promise<Result> {
  try {
    return take();
  } catch (error) {
    const failure = asKvError(error);
    return () => Promise.reject(failure);
  }
}

function withCallersStack<Result>(outcomes: Outcome<Result>[]): Outcome<Result>[] {
  for (let index = 0; index < outcomes.length; index += 1) {
    const outcome = outcomes[index];
    if (outcome?.ok === false) outcomes[index] = { ok: false, error: atCaller(outcome.error) };
  }
  return outcomes;
}

/** Calls `take` at once, and returns a function that gives its result or throws its error. */
export function calledNow<Result>(take: () => Result): () => Result {
  try {
    const result = take();
    // If the key is refused, nobody waits for this promise, and its rejection would end the process.
    if (result instanceof Promise) result.catch(() => undefined);
    return () => result;
  } catch (error) {
    return () => {
      throw error;
    };
  }
}

async function settle<Result>(run: () => Promise<Result>): Promise<Outcome<Result>> {
  try {
    return { ok: true, result: await run() };
  } catch (error) {
    return { ok: false, error: asKvError(error) };
  }
}

/**
 * The results, where all are there.
 * @param ofWrites whether something may have been written where not
 * @throws KvError SOME_FAILED, with all outcomes
 */
export function resultsOf<Result>(
  outcomes: readonly Outcome<Result>[],
  keys: readonly Key[],
  ofWrites: boolean,
): Result[] {
  const failures = outcomes.flatMap((outcome, index) => (outcome.ok ? [] : [{ error: outcome.error, index }]));
  const [first] = failures;
  if (first === undefined) return outcomes.flatMap((outcome) => (outcome.ok ? [outcome.result] : []));
  const key = keys[first.index];
  const message = `${failures.length} of ${outcomes.length} failed, the first for key ${key === undefined ? '?' : keyText(key)}`;
  const isNothingDone =
    failures.length === outcomes.length && failures.every(({ error }) => error.outcome === 'rejected');
  throw new KvError('SOME_FAILED', `${message}: ${first.error.message}`, {
    outcome: ofWrites ? (isNothingDone ? 'rejected' : 'unknown') : undefined,
    outcomes,
    key,
    cause: first.error,
  });
}
