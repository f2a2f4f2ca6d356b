/** The reads that the adapters need beyond the methods of a keyspace. */
import { formatVersion } from '@kv/quorum';
import { asOneCall, atOnceIn, maxPagedReads, stepOptions } from '../core/api/call-steps.ts';
import { type HasOptions, type Keyspace, onFound } from '../core/api/keyspace.ts';
import { resultsOf, settleAll } from '../core/operations/batch.ts';
import type { ScanEntry } from '../core/operations/scan.ts';

export type Described = Pick<ScanEntry<unknown>, 'contentType' | 'version'>;

/** Returns the content type and the version of the key's newest value, and leaves the value on the node. @throws KvError */
export async function describeValue(
  keyspace: Keyspace,
  key: string,
  steps: object = stepOptions,
): Promise<Described | undefined> {
  let described: Described | undefined;
  const options: HasOptions = {
    ...steps,
    [onFound]: ({ contentType, version }) => (described = { contentType, version: formatVersion(version) }),
  };
  if (!(await keyspace.has(key, options))) return undefined;
  // A wrapper of the keyspace may have dropped the option.
  return described ?? (await keyspace.getEntry(key, stepOptions).then((entry) => (entry.found ? entry : undefined)));
}

/**
 * Reads the keys with the concurrency of `getMany`, so that a long list does not overflow the send queue.
 * @param prepare is called for all keys at once, and returns the function that reads the key
 * @throws KvError SOME_FAILED, and the errors of `prepare`
 */
export async function readAll<Value>(
  keyspace: Keyspace,
  keys: readonly string[],
  prepare: (key: string) => () => Promise<Value>,
): Promise<Value[]> {
  const atOnce = atOnceIn(keyspace, maxPagedReads);
  return resultsOf(await asOneCall(keyspace, () => settleAll(keys.map(prepare), (read) => read, atOnce)), keys, false);
}
