/** Adds to a counter at the owners of its key, so that the client need not read it first. */
import { formatVersion } from '@kv/quorum';
import { hasBounds, needsStrongKeyspace } from '@kv/wire/internal';
import { AdditionNotSupported } from '../transport/older-nodes.ts';
import { KvError } from '../values/errors.ts';
import { wrongNumber } from '../values/option-names.ts';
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
  /** The lowest sum that is allowed. A lower one is a `CONFLICT`, and changes nothing. */
  readonly min?: number | undefined;
  /** The highest sum that is allowed. */
  readonly max?: number | undefined;
}

/**
 * Returns the sum that this increment made.
 * @throws KvError NOT_SUPPORTED in an eventual keyspace, INVALID_VALUE if `by` is not finite, CONFLICT if the value is
 *   not a number or the sum is out of bounds, SUM_UNKNOWN
 */
export async function increment(
  call: KeyspaceCall,
  key: Uint8Array,
  by: number,
  { timeoutMs, signal, ...terms }: IncrementOptions,
): Promise<number> {
  if (call.rules.mode !== 'strong') {
    throw new KvError('NOT_SUPPORTED', needsStrongKeyspace('increment', call.keyspace), { outcome: 'rejected' });
  }
  const addition = additionOf(by, terms);
  const options = { timeoutMs, signal };
  try {
    return sumIn(
      await call.change(key, addition, { condition: { type: 'none' }, wantCurrent: false }, options),
      addition,
    );
  } catch (error) {
    const isOld =
      error instanceof KvError && error.cause instanceof AdditionNotSupported && error.outcome !== 'unknown';
    if (!isOld) throw error;
  }
  return addByUpdate(call, key, addition, options);
}

/** @throws KvError INVALID_VALUE, INVALID_TTL */
export function additionOf(by: number, { ttlMs, min, max }: IncrementOptions): Addition {
  return {
    type: 'add',
    by: finite('the amount', by),
    ...(ttlMs !== undefined && { ttlMs: checkedTtl(ttlMs) }),
    ...(min !== undefined && { min: finite('min', min) }),
    ...(max !== undefined && { max: finite('max', max) }),
  };
}

export function unreadableSum(keyspace: string): string {
  return `increment stored a sum that does not fit the schema of ${keyspace}`;
}

function finite(name: string, given: number): number {
  if (Number.isFinite(given)) return given;
  throw wrongNumber(`${name} is a finite number`, given, 'INVALID_VALUE');
}

function sumIn(answer: ChangeAnswer, addition: Addition): number {
  if (answer.outcome === 'conflict') throw noNumber(hasBounds(addition));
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

function noNumber(isBounded = false): KvError {
  const message = 'the key has something else than a number, or one with which the sum would not be exact';
  return new KvError('CONFLICT', `${message}${isBounded ? ' or within its bounds' : ''}; nothing was changed`, {
    outcome: 'rejected',
  });
}
