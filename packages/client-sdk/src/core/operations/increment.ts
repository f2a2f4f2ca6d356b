/** Adds to a counter at the owners of its key, so that the client need not read it first. */
import { formatVersion } from '@kv/quorum';
import { AdditionNotSupported } from '../transport/older-nodes.ts';
import { KvError } from '../values/errors.ts';
import { type CallOptions, checkedTtl } from '../values/options.ts';
import { decodeValue, encodeValue } from '../values/value.ts';
import type { ChangeAnswer } from './change.ts';
import type { KeyspaceCall } from './keyspace-call.ts';
import type { Addition } from './write-request.ts';

export interface IncrementOptions extends Pick<CallOptions, 'timeoutMs' | 'signal'> {
  /**
   * The time to live of the counter if this call creates it, in milliseconds; 0: for ever. Default: the keyspace's. An existing counter
   * keeps its deadline.
   */
  readonly ttlMs?: number | undefined;
}

/**
 * Returns the sum that this increment made.
 * @throws KvError NOT_SUPPORTED in an eventual keyspace, INVALID_VALUE if `by` is not finite, CONFLICT if the value is
 *   not a number, SUM_UNKNOWN
 */
export async function increment(
  call: KeyspaceCall,
  key: Uint8Array,
  by: number,
  { ttlMs, timeoutMs, signal }: IncrementOptions,
): Promise<number> {
  if (call.rules.mode !== 'strong') {
    throw new KvError('NOT_SUPPORTED', 'increment needs a strong keyspace', { outcome: 'rejected' });
  }
  checkAddend(by);
  const addition: Addition = ttlMs === undefined ? { type: 'add', by } : { type: 'add', by, ttlMs: checkedTtl(ttlMs) };
  const options = { timeoutMs, signal };
  try {
    return sumIn(await call.change(key, addition, { condition: { type: 'none' }, wantCurrent: false }, options));
  } catch (error) {
    const isOld =
      error instanceof KvError && error.cause instanceof AdditionNotSupported && error.outcome !== 'unknown';
    if (!isOld) throw error;
  }
  return addByUpdate(call, key, addition, options);
}

/** @throws KvError INVALID_VALUE */
export function checkAddend(by: number): void {
  if (Number.isFinite(by)) return;
  throw new KvError('INVALID_VALUE', `a finite number can be added, got ${typeof by === 'number' ? by : typeof by}`);
}

export function unreadableSum(keyspace: string): string {
  return `increment stored a sum that does not fit the schema of ${keyspace}`;
}

function sumIn(answer: ChangeAnswer): number {
  if (answer.outcome === 'conflict') throw noNumber();
  if (answer.count !== undefined) return answer.count;
  const message = 'the increment was applied, but its answer was lost and the key has changed since: do not repeat it';
  const { receipt, version } = answer;
  throw new KvError('SUM_UNKNOWN', message, { outcome: 'applied', receipt, version: formatVersion(version) });
}

/** For nodes that cannot make the addition themselves. */
async function addByUpdate(
  call: KeyspaceCall,
  key: Uint8Array,
  { by, ttlMs }: Addition,
  options: CallOptions,
): Promise<number> {
  let sum = by;
  await call.update({
    key,
    options,
    next: (current) => {
      const before = current === undefined ? 0 : decodeValue(current.contentType, current.bytes);
      if (typeof before !== 'number') throw noNumber();
      sum = before + by;
      const isRounded = [before, by].every(Number.isInteger) && ![before, by, sum].every(Number.isSafeInteger);
      if (isRounded) throw noNumber();
      return Promise.resolve({ ...encodeValue(sum), ...(current === undefined && { ttlMs }) });
    },
  });
  return sum;
}

function noNumber(): KvError {
  const message = 'the key has something else than a number, or one with which the sum would not be exact';
  return new KvError('CONFLICT', `${message}; nothing was changed`, { outcome: 'rejected' });
}
