/**
 * Runs many operations at once, each with its own outcome. Each operation goes straight to a replica of its key, and is stamped,
 * retried and answered on its own. Those that go to one node in one turn of the event loop share a page (transport/request-pages.ts).
 */
import { type KeyedOperation, runInKeyOrder } from '@kv/wire/internal';
import { asKvError, atCaller, KvError, type Outcome } from '../values/errors.ts';
import { type Key, keyName, keyText } from '../values/key.ts';
import { checkArray, wrongType } from '../values/option-names.ts';
import type { DeleteOptions, ReadOptions, SetOptions } from '../values/options.ts';
import type { WriteResult } from '../values/receipt.ts';
import type { Entry } from './entry-reader.ts';
import { withWriteError } from './write-source.ts';

/** One operation of a batch. Its options override those of the batch. */
export type BatchOperation<Input> =
  | ({ readonly type: 'get'; readonly key: Key } & ReadOptions)
  | ({ readonly type: 'set'; readonly key: Key; readonly value: Input } & SetOptions)
  | ({ readonly type: 'delete'; readonly key: Key } & DeleteOptions);

/** Each operation uses those options of its batch that apply to it. */
export type BatchOptions = Omit<ReadOptions & SetOptions, 'expiresAt'>;

export type BatchResult<Value> =
  { readonly type: 'get'; readonly entry: Entry<Value> } | ({ readonly type: 'set' | 'delete' } & WriteResult);

const operationTypes: readonly unknown[] = ['get', 'set', 'delete'];

/** @throws KvError INVALID_OPTION */
export function checkedOperation<Input>(operation: BatchOperation<Input>): BatchOperation<Input> {
  if (operation && operationTypes.includes(operation.type)) return operation;
  throw new KvError('INVALID_OPTION', "an operation must have the type 'get', 'set' or 'delete'");
}

/**
 * Refuses anything but an iterable object. A string would be split into a key and a value of one character. @throws KvError INVALID_KEYS
 */
export function checkedPair<Pair>(pair: Pair): Pair {
  if (typeof pair === 'object' && Symbol.iterator in Object(pair)) return pair;
  throw wrongType('an entry must be a [key, value] pair', pair, 'INVALID_KEYS');
}

/**
 * The number of operations of one batch that run at once, unless the client has spare room for pages. A higher value uses large
 * clusters better, but keeps more memory in flight.
 */
export const concurrency = 64;

/** Returns how many operations of a call may be in flight now. */
export type AtOnce = () => number;

/**
 * Returns the outcomes of the operations, in their order. An unexpected error becomes the outcome of its
 * operation.
 * @param take called for all items at once; the functions that it returns run with limited concurrency
 * @param order for each item, its place among the operations of its key. Default: no operation waits for another
 */
export async function settleAll<Item, Result>(
  items: readonly Item[],
  take: (item: Item) => () => Promise<Result>,
  atOnce: AtOnce = () => concurrency,
  order?: readonly (KeyedOperation | undefined)[],
): Promise<Outcome<Result>[]> {
  checkArray(items);
  const runs = Array.from(items, (item) => taken(() => take(item)));
  const run = (index: number): Promise<Outcome<Result>> => settle(runs[index] as () => Promise<Result>);
  return withCallersStack(await runInKeyOrder(order ?? runs.map(() => undefined), atOnce, run));
}

/**
 * Orders the gets of each key against its writes. Consecutive writes form a group, because the key's queue keeps their order, and can send
 * them together. So a batch needs no order unless it has both gets and writes.
 * @throws KvError INVALID_KEYS
 */
export function orderOf(operations: readonly BatchOperation<unknown>[]): (KeyedOperation | undefined)[] | undefined {
  checkArray(operations);
  const isGet = (operation: BatchOperation<unknown> | undefined): boolean => operation?.type === 'get';
  if (operations.every(isGet) || !operations.some(isGet)) return undefined;
  return Array.from(operations, (operation: BatchOperation<unknown> | undefined) => {
    const key = operation && keyName(operation.key);
    return typeof key === 'string' ? { key, group: isGet(operation) ? 'get' : 'write' } : undefined;
  });
}

export type Many<Item> = Iterable<Item> | AsyncIterable<Item>;

/** One write of `writeAll`. It has its own copy of the arguments, because a generator may reuse its buffers. */
export interface CopiedWrite {
  readonly key: Key;
  /** Queues the write behind earlier writes to its key, and returns the function that runs it. */
  readonly take: () => () => Promise<WriteResult>;
}

/**
 * @param atOnce the limit for a list, which is in memory already. A stream is read at most {@link concurrency} items ahead
 * @throws KvError SOME_FAILED, and the errors of `items`
 */
export async function writeAll<Item>(
  items: Many<Item>,
  copy: (item: Item) => CopiedWrite,
  atOnce: AtOnce,
): Promise<WriteResult[]> {
  const keys: Key[] = [];
  const noted = (item: Item): CopiedWrite['take'] => {
    const { key, take } = copy(item);
    keys.push(key);
    return take;
  };
  const outcomes = isAsync(items)
    ? await settleStream(items, noted, keys)
    : await settleAll(copied(items, noted), (take) => take(), atOnce);
  return resultsOf(outcomes, keys, true);
}

export function isAsync<Item>(items: Many<Item>): items is AsyncIterable<Item> {
  return Symbol.asyncIterator in Object(items) && !(Symbol.iterator in Object(items));
}

/** Copies each item. It avoids `Array.from`, which treats an object that is not iterable as an empty list. */
function copied<Item, Copy>(items: Iterable<Item>, copy: (item: Item) => Copy): Copy[] {
  if (!(Symbol.iterator in Object(items)))
    throw wrongType('the first argument must be iterable', items, 'INVALID_KEYS');
  const copies: Copy[] = [];
  for (const item of items) copies.push(copy(item));
  return copies;
}

/**
 * Like {@link settleAll}, but reads an item only when it can start it. If `items` throws, the operations in flight
 * finish first.
 * @param keys the keys that `copy` has recorded so far
 */
async function settleStream<Item, Result>(
  items: AsyncIterable<Item>,
  copy: (item: Item) => () => () => Promise<Result>,
  keys: readonly Key[],
): Promise<Outcome<Result>[]> {
  const all: Promise<Outcome<Result>>[] = [];
  let inFlight = 0;
  let hasRoom: (() => void) | undefined;
  const ended = (): void => {
    inFlight -= 1;
    hasRoom?.();
  };
  try {
    for await (const item of items) {
      all.push(settle(taken(copy(item))).finally(ended));
      inFlight += 1;
      if (inFlight === concurrency) await new Promise<void>((resolve) => (hasRoom = resolve));
    }
  } catch (error) {
    throw withWriteError(error, failureOf(await Promise.all(all), keys, true));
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
    // Mark the promise as handled. If the key is invalid, nothing awaits the promise, and its rejection would end the process.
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
 * Returns the results if all operations succeeded.
 * @param ofWrites true if the operations are writes: the error then has an `outcome`
 * @throws KvError SOME_FAILED, with all outcomes
 */
export function resultsOf<Result>(
  outcomes: readonly Outcome<Result>[],
  keys: readonly Key[],
  ofWrites: boolean,
): Result[] {
  const failure = failureOf(outcomes, keys, ofWrites);
  if (failure !== undefined) throw failure;
  return outcomes.flatMap((outcome) => (outcome.ok ? [outcome.result] : []));
}

function failureOf(
  outcomes: readonly Outcome<unknown>[],
  keys: readonly Key[],
  ofWrites: boolean,
): KvError | undefined {
  const failures = outcomes.flatMap((outcome, index) => (outcome.ok ? [] : [{ error: outcome.error, index }]));
  const [first] = failures;
  if (first === undefined) return undefined;
  const key = keys[first.index];
  const message = `${failures.length} of ${outcomes.length} failed, the first for key ${key === undefined ? '?' : keyText(key)}`;
  const isNothingDone =
    failures.length === outcomes.length && failures.every(({ error }) => error.outcome === 'rejected');
  return new KvError('SOME_FAILED', `${message}: ${first.error.message}`, {
    outcome: ofWrites ? (isNothingDone ? 'rejected' : 'unknown') : undefined,
    outcomes,
    key,
    cause: first.error,
  });
}
