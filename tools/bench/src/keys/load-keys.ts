/**
 * Gives a stopped node many small pairs. They go straight into its storage engine, in the order of their storage keys,
 * which is many times faster than through a client.
 */
import { setTimeout } from 'node:timers/promises';
import { equalPartitionOf, tokenOf } from '@kv/hash-ring';
import { openStorage } from '@kv/lsm-storage';
import { dataRange, encodeDataKey } from '@kv/wire';

const digits = 9;
const zero = '0'.charCodeAt(0);
const batchKeys = 2000;

/** The value of a key is the key itself. */
export const keyOf = (number: number): string => `user:${String(number).padStart(digits, '0')}`;

export interface KeysToLoad {
  /** The node's own folder. It must hold the pair with the number 0, whose version all others get. */
  readonly folder: string;
  readonly keyspaceId: number;
  readonly partitions: number;
  readonly keys: number;
}

export async function loadKeys(
  { folder, keyspaceId, partitions, keys }: KeysToLoad,
  say: (text: string) => void,
  signal: AbortSignal,
): Promise<void> {
  const first = new TextEncoder().encode(keyOf(0));
  const partitionOf = (key: Uint8Array): number => equalPartitionOf(tokenOf(key), partitions);
  const scratch = first.slice();
  const partitionOfNumber = new Uint16Array(keys);
  for (let number = 0; number < keys; number += 1) partitionOfNumber[number] = partitionOf(numbered(scratch, number));

  // With large memtables, compactions rewrite each key less often.
  await using storage = await openStorage(folder, { durability: 'none', memtableBytes: 2 ** 30 });
  const [model] = storage.scanMeta(dataRange(partitionOf(first), keyspaceId));
  if (model === undefined) throw new Error(`${folder} lacks the key ${keyOf(0)}`);
  for (let partition = 0; partition < partitions; partition += 1) {
    say(`loading partition ${partition + 1} of ${partitions}`);
    const storageKey = encodeDataKey(partition, keyspaceId, first);
    const puts = Array.from({ length: Math.min(batchKeys, keys) }, () => {
      const key = storageKey.slice();
      return { type: 'put' as const, key, meta: model.meta, value: key.subarray(-first.length) };
    });
    let filled = 0;
    for (let number = -1; (number = partitionOfNumber.indexOf(partition, number + 1)) >= 0;) {
      numbered((puts[filled] as (typeof puts)[number]).key, number);
      filled = (filled + 1) % puts.length;
      if (filled === 0) await storage.batch(puts);
    }
    await storage.batch(puts.slice(0, filled));
    signal.throwIfAborted();
  }
  await storage.flush();
  say('waiting for compactions');
  do await setTimeout(100, undefined, { signal });
  while (storage.stats().compactionUnderWay !== undefined);
}

/** Overwrites the digits at the end of a key. */
function numbered(key: Uint8Array, number: number): Uint8Array {
  for (let at = key.length - 1, left = number; at >= key.length - digits; at -= 1, left = Math.floor(left / 10)) {
    key[at] = zero + (left % 10);
  }
  return key;
}
