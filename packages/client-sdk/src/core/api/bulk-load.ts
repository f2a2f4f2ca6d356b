/** Loads any number of pairs. It is a function and not a method, so that a bundler can leave it out. */
import { checkedPair, concurrency, type Many } from '../operations/batch.ts';
import { asKvError, KvError } from '../values/errors.ts';
import { type Key, keyText, ownKey } from '../values/key.ts';
import { wrongType } from '../values/option-names.ts';
import type { SetOptions } from '../values/options.ts';
import type { Keyspace } from './keyspace.ts';

interface Failure {
  /** The place of the pair among all, from 0. */
  readonly index: number;
  readonly key: Key;
  readonly error: KvError;
}

/**
 * Like `keyspace.setMany`, but in constant memory: it reads a pair only when it can start its write, and keeps no
 * results. It reads no further once a write has failed. If `entries` throws, the call throws the same error. In both
 * cases the writes in flight end first, and earlier values stay written.
 * @returns the number of pairs
 * @throws KvError `SOME_FAILED`, with the first `key` that failed and the `outcomes` of only the failed writes. All
 * pairs before that key are stored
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
  const failures: Failure[] = [];
  let [count, inFlight] = [0, 0];
  let wake: (() => void) | undefined;
  const nextEnd = (): Promise<void> => new Promise((resolve) => (wake = resolve));
  const write = async (index: number, key: Key, value: Input): Promise<void> => {
    inFlight += 1;
    try {
      await keyspace.set(key, value, options);
    } catch (error) {
      failures.push({ index, key, error: asKvError(error) });
    }
    inFlight -= 1;
    wake?.();
  };
  try {
    for await (const entry of entries) {
      const [key, value] = checkedPair(entry);
      void write(count++, ownKey(key), value);
      if (inFlight === concurrency) await nextEnd();
      if (failures.length > 0) break;
    }
  } finally {
    while (inFlight > 0) await nextEnd();
  }
  const [first] = failures.sort((a, b) => a.index - b.index);
  if (first === undefined) return count;
  const { index, key, error: cause } = first;
  const isNothingDone = failures.length === count && failures.every(({ error }) => error.outcome === 'rejected');
  throw new KvError('SOME_FAILED', `the load failed after ${index} pairs, at key ${keyText(key)}: ${cause.message}`, {
    outcome: isNothingDone ? 'rejected' : 'unknown',
    outcomes: failures.map(({ error }) => ({ ok: false, error })),
    key,
    cause,
  });
}
