/** Loads any number of pairs. It is a function and not a method, so that a bundler can leave it out. */
import { checkedPair, type Many } from '../operations/batch.ts';
import { untilAborted, withWriteError } from '../operations/write-source.ts';
import { abortError } from '../routing/call-context.ts';
import { onAbort } from '../routing/signals.ts';
import { asKvError, KvError, type Outcome } from '../values/errors.ts';
import { type Key, keyText, ownKey } from '../values/key.ts';
import { wrongType } from '../values/option-names.ts';
import type { SetOptions } from '../values/options.ts';
import { asOneCall, asStep, atOnceIn } from './call-steps.ts';
import type { Keyspace } from './keyspace.ts';

interface Failure {
  /** The position of the pair in the source, from 0. */
  readonly index: number;
  readonly key: Key;
  readonly error: KvError;
}

/**
 * Like `keyspace.setMany`, but in constant memory: it reads a pair only when it can start its write, and keeps no results. It stops once a
 * write has failed or the signal has aborted, even while it is waiting for the next pair. If `entries` throws, the call throws the same
 * error, with a `writeError` if writes failed too. In all cases the writes in flight end first.
 * @returns the number of pairs
 * @throws KvError `SOME_FAILED`, with the first `key` that failed and the `outcomes` of only the failed writes. All pairs before that key
 *   are stored. After an abort between writes there is no `key`, and all pairs that were read are stored. If the load stopped while waiting
 *   for a pair, that pair is still written when it arrives, and `late` has its outcome
 */
export async function bulkLoad<Value, Input>(
  keyspace: Keyspace<Value, Input>,
  entries: Many<readonly [Key, NoInfer<Input>]>,
  options: SetOptions = {},
): Promise<number> {
  if (!('setMany' in Object(keyspace))) throw wrongType('the first argument must be a keyspace', keyspace);
  if (!(Symbol.iterator in Object(entries) || Symbol.asyncIterator in Object(entries))) {
    throw wrongType('the entries must be iterable', entries, 'INVALID_KEYS');
  }
  return await asOneCall(keyspace, () => load(keyspace, entries, asStep(options)));
}

async function load<Value, Input>(
  keyspace: Keyspace<Value, Input>,
  entries: Many<readonly [Key, Input]>,
  options: SetOptions,
): Promise<number> {
  const { signal } = options;
  const atOnce = atOnceIn(keyspace);
  const failures: Failure[] = [];
  const stop = new AbortController();
  let [count, inFlight] = [0, 0];
  let wake: (() => void) | undefined;
  const nextEnd = (): Promise<void> => new Promise((resolve) => (wake = resolve));
  const write = async (key: Key, value: Input, setOptions: SetOptions): Promise<Outcome<unknown>> => {
    const index = count++;
    inFlight += 1;
    try {
      return { ok: true, result: await keyspace.set(key, value, setOptions) };
    } catch (thrown) {
      const error = asKvError(thrown);
      failures.push({ index, key, error });
      stop.abort();
      return { ok: false, error };
    } finally {
      inFlight -= 1;
      wake?.();
    }
  };
  const writeLate = async (read: IteratorResult<readonly [Key, Input]>): Promise<Awaited<KvError['late']>> => {
    if (read.done === true) return undefined;
    try {
      const [given, value] = checkedPair(read.value);
      const key = ownKey(given);
      // The pair is already consumed from the source, so write it although the signal has aborted.
      return { key, ...(await write(key, value, { ...options, signal: undefined })) };
    } catch (error) {
      return { key: undefined, ok: false, error: asKvError(error) };
    }
  };
  let late: KvError['late'];
  const onLate = (read: Promise<IteratorResult<readonly [Key, Input]>>, closed: Promise<void>): void => {
    late = read.then(writeLate).finally(() => closed);
  };
  const isAsync = typeof entries !== 'string' && Symbol.asyncIterator in entries;
  const source = isAsync ? untilAborted(entries, stop.signal, onLate) : entries;
  if (signal?.aborted === true) stop.abort();
  const forget = onAbort(signal, () => stop.abort());
  let wasStopped: boolean;
  try {
    for await (const entry of source) {
      const [key, value] = checkedPair(entry);
      void write(ownKey(key), value, options);
      while (inFlight >= atOnce()) await nextEnd();
      if (failures.length > 0) break;
    }
    wasStopped = source !== entries && stop.signal.aborted;
  } catch (error) {
    while (inFlight > 0) await nextEnd();
    throw withWriteError(error, failureOf(failures, count));
  } finally {
    forget();
  }
  while (inFlight > 0) await nextEnd();
  const failure = failureOf(failures, count, wasStopped ? abortError({ signal }) : undefined);
  if (failure !== undefined) throw Object.assign(failure, late && { late });
  return count;
}

/** @param aborted the error to use as the cause if no write has failed */
function failureOf(failures: Failure[], count: number, aborted?: KvError): KvError | undefined {
  const errors = failures.sort((a, b) => a.index - b.index).map(({ error }) => error);
  const [first] = failures;
  const cause = first?.error ?? aborted;
  if (cause === undefined) return undefined;
  const place = first === undefined ? `${count} pairs` : `${first.index} pairs, at key ${keyText(first.key)}`;
  const isNothingDone = errors.length === count && errors.every(({ outcome }) => outcome === 'rejected');
  return new KvError('SOME_FAILED', `the load failed after ${place}: ${cause.message}`, {
    outcome: isNothingDone ? 'rejected' : 'unknown',
    outcomes: (first === undefined ? [cause] : errors).map((error) => ({ ok: false, error })),
    key: first?.key,
    cause,
  });
}
