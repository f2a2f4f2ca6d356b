/** Calls that consist of several calls of a keyspace. `close({ timeoutMs })` waits for such a call, and lets its steps begin. */
import { type AtOnce, concurrency } from '../operations/batch.ts';
import { builtInClassOf } from '../values/mistakes.ts';
import { checkOptions, optionNames } from '../values/option-names.ts';
import { oneOfMany } from '../values/options.ts';

/**
 * The property of a keyspace that has its {@link Steps}, and the option that marks a step. Both symbols are registered, because the
 * adapters and `@kv/collections` may be bundled with another copy of the client.
 */
export const stepsOfKeyspace: symbol = Symbol.for('kv.steps');
export const isStep: symbol = Symbol.for('kv.isStep');

export interface Steps {
  /** Counts `run` as a call in flight until it ends. @throws KvError CLOSED */
  asOneCall<Result>(run: () => Promise<Result>): Promise<Result>;
  /** True if the keyspace takes writes in pages, and one more write would be sent at once. */
  hasSpareRoom?(): boolean;
}

/** As {@link Steps.asOneCall}. The calls that `run` makes need {@link stepOptions}. */
export function asOneCall<Result>(keyspace: object, run: () => Promise<Result>): Promise<Result> {
  // A program's wrapper of a keyspace may have only the public methods.
  return (Reflect.get(keyspace, stepsOfKeyspace) as Steps | undefined)?.asOneCall(run) ?? run();
}

/** Higher: fuller pages, which cost less for each key. Lower: fewer writes are in doubt after a failure. */
export const maxPagedWrites = 256;
/** The size of an answer is not known before it arrives, so a call has fewer reads in flight than writes. */
export const maxPagedReads = 128;

/** Returns the limit of a call on many keys. It exceeds the usual concurrency only while the client has spare room. */
export function atOnceIn(keyspace: object, maxPaged: number = maxPagedWrites): AtOnce {
  const steps = Reflect.get(keyspace, stepsOfKeyspace) as Steps | undefined;
  return () => (steps?.hasSpareRoom?.() === true ? maxPaged : concurrency);
}

export const stepOptions: object = { [isStep]: true };
/** The options of a step for one of many keys. */
export const pagedStepOptions: object = { ...stepOptions, [oneOfMany]: true };

/** Copies the caller's options for the steps of a call on many keys. @throws KvError INVALID_OPTION */
export function asStep<Options extends object>(options: Options, names: readonly string[] = optionNames.set): Options {
  checkOptions(options, names);
  return { ...asOneOfMany(options, names), ...stepOptions };
}

/**
 * Copies the caller's options for each key of a call on many keys, also those that a class defines as getters. Invalid options are returned
 * as they are, so that each key fails with the usual error.
 */
export function asOneOfMany<Options>(options: Options, names: readonly string[] = optionNames.set): Options {
  if (typeof options !== 'object' || options === null || builtInClassOf(options) !== undefined) return options;
  const given = names.filter((name) => name in options).map((name) => [name, Reflect.get(options, name)] as const);
  return { ...options, ...Object.fromEntries(given), [oneOfMany]: true };
}
