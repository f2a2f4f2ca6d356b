/** Deletes the keys that a scan finds. These are functions and not methods, so that a bundler can leave them out. */
import type { ScanEntry } from '../operations/scan.ts';
import { asKvError, KvError } from '../values/errors.ts';
import { encodePrefix, type Key, keyText, ownKey } from '../values/key.ts';
import { wrongType } from '../values/option-names.ts';
import { oneOfMany, type ReadOptions, type WriteOptions } from '../values/options.ts';
import { asOneCall, asStep, atOnceIn } from './call-steps.ts';
import { checkSparesIndexes } from './indexed-collections.ts';
import { type Keyspace, withoutSchema } from './keyspace.ts';

/** These options apply to each page of the scan, and to each deletion. */
export type DeletePrefixOptions = ReadOptions & Omit<WriteOptions, 'context'>;

const prefixOptionNames = ['timeoutMs', 'signal', 'level', 'r', 'w', 'sloppy'];

/**
 * Deletes all keys that begin with the prefix, with all their siblings, in constant memory. It is not atomic: keys that are
 * written meanwhile may stay. After an error some keys may be deleted, and it is safe to call it again.
 * @returns the number of deleted keys
 * @throws KvError `KEY_EMPTY` for an empty prefix, `NOT_SUPPORTED` if it overlaps a collection with indexes,
 *   `SOME_FAILED` if deletions failed, and as `scan`
 */
export async function deletePrefix<Value, Input>(
  keyspace: Keyspace<Value, Input>,
  prefix: Key,
  given: DeletePrefixOptions = {},
): Promise<number> {
  if (!('deleteMany' in Object(keyspace))) throw wrongType('the first argument must be a keyspace', keyspace);
  const options = asStep(given, prefixOptionNames);
  if (encodePrefix(prefix).length === 0) {
    const advice = 'is a variable unset? To delete all keys, drop the keyspace';
    throw new KvError('KEY_EMPTY', `the prefix must have at least 1 byte, got 0: ${advice}`, { outcome: 'rejected' });
  }
  const bounds = { prefix: ownKey(prefix) };
  const plain = (Reflect.get(keyspace, withoutSchema) as (() => Keyspace) | undefined)?.() ?? (keyspace as Keyspace);
  return await asOneCall(keyspace, async () => {
    await checkSparesIndexes(plain, bounds, options);
    return await deleteScanned(keyspace, keyspace.scan({ ...options, ...bounds, values: false }), { options });
  });
}

interface Deleting {
  readonly options?: WriteOptions;
  /** Default: as many as `bulkLoad` has. */
  readonly maxInFlight?: number;
  /** Called after each deletion with the number of keys deleted so far. */
  readonly onDeleted?: (count: number) => void;
}

/**
 * Deletes the keys of these entries. It stops at the first failure, and ends only when the deletions in flight have ended.
 * @returns the number of deleted keys
 * @throws KvError `SOME_FAILED`, with the `outcomes` of only the failed deletions; or else the error of `entries`
 */
export async function deleteScanned(
  keyspace: { delete(key: Key, options: WriteOptions): Promise<unknown> },
  entries: AsyncIterable<Pick<ScanEntry<unknown>, 'key' | 'context'>>,
  { options, maxInFlight, onDeleted }: Deleting = {},
): Promise<number> {
  const failures: { readonly key: Key; readonly error: KvError }[] = [];
  const atOnce = atOnceIn(keyspace);
  let [deleted, inFlight] = [0, 0];
  let wake: (() => void) | undefined;
  const nextEnd = (): Promise<void> => new Promise((resolve) => (wake = resolve));
  const deleteOne = async (key: Key, context: string | undefined): Promise<void> => {
    inFlight += 1;
    try {
      await keyspace.delete(key, { ...options, context, [oneOfMany]: true });
      deleted += 1;
      onDeleted?.(deleted);
    } catch (error) {
      failures.push({ key, error: asKvError(error) });
    }
    inFlight -= 1;
    wake?.();
  };
  try {
    for await (const { key, context } of entries) {
      if (failures.length > 0) break;
      void deleteOne(key, context);
      while (inFlight >= (maxInFlight ?? atOnce())) await nextEnd();
    }
  } catch (error) {
    while (inFlight > 0) await nextEnd();
    if (failures.length === 0) throw error;
  }
  while (inFlight > 0) await nextEnd();
  const [first] = failures;
  if (first === undefined) return deleted;
  const { key, error: cause } = first;
  const isNothingDone = deleted === 0 && failures.every(({ error }) => error.outcome === 'rejected');
  throw new KvError('SOME_FAILED', `deleting failed after ${deleted} keys, at key ${keyText(key)}: ${cause.message}`, {
    outcome: isNothingDone ? 'rejected' : 'unknown',
    outcomes: failures.map(({ error }) => ({ ok: false, error })),
    key,
    cause,
  });
}
