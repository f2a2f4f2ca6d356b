/** Reads several keys as of one moment. */
import { checkKeyCount } from '../operations/atomic.ts';
import { settleAll } from '../operations/batch.ts';
import type { Entry, EntryReader } from '../operations/entry-reader.ts';
import type { ReadAnswer } from '../operations/verdict.ts';
import type { Outcome } from '../values/errors.ts';
import { encodeKey, type Key, ownKey } from '../values/key.ts';
import { checkArray } from '../values/option-names.ts';
import type { ReadOptions } from '../values/options.ts';
import type { PreparedCalls } from './calls.ts';

export interface GetManyOptions extends ReadOptions {
  /** In a strong keyspace: reads up to 128 keys as of one moment, so that no atomic change is seen in part. Default false. */
  readonly atomic?: boolean | undefined;
}

/** Reads all keys in one request, and throws if that request fails. A single key's outcome fails only if its value cannot be decoded. */
export async function getAtomically<Value>(
  calls: PreparedCalls,
  reader: EntryReader<Value>,
  given: readonly Key[],
  options: ReadOptions,
): Promise<Outcome<Entry<Value>>[]> {
  checkArray(given);
  const keys = Array.from(given, ownKey);
  if (keys.length === 0) return [];
  const answers = await calls.read<ReadAnswer[]>('getAtomic', { options }, () => {
    checkKeyCount(keys.length);
    const bytes = keys.map(encodeKey);
    return (call) => call.readAtomically(bytes);
  })();
  const reads = answers.map((answer, index) => () => reader.entryOf(keys[index] as Key, answer, 'strong'));
  return await settleAll(reads, (read) => read);
}
