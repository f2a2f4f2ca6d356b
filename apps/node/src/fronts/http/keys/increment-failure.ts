/** Explains why an increment changed nothing. The explanation never shows the stored value. */
import type { ChangeResult } from '@kv/cluster-node';
import { sameVersion } from '@kv/quorum';
import type { ChangeCondition } from './conditions.ts';
import type { IncrementRequest } from './key-request.ts';

type Conflict = Extract<ChangeResult, { readonly outcome: 'conflict' }>;

/** Returns undefined if the request's `If-Match` or `If-None-Match` was the cause. */
export function describeIncrementFailure(
  { version, current }: Conflict,
  condition: ChangeCondition,
  { by, min = -Infinity, max = Infinity }: Pick<IncrementRequest, 'by' | 'min' | 'max'>,
): string | undefined {
  if (condition.type === 'version' && !sameVersion(version, condition.version)) return undefined;
  if (condition.type === 'test' && !condition.holds(version)) return undefined;
  if (version !== undefined && current === undefined) {
    return 'the value, which has changed since, was not a number, or the sum was inexact or out of bounds';
  }
  const before = current === undefined ? 0 : numberIn(current.value);
  if (before === undefined) return 'the value of the key is not a number';
  if (before + by < min) return `the sum would be below min=${min}`;
  if (before + by > max) return `the sum would be above max=${max}`;
  return `the sum would not be exact: integers must be within ±${Number.MAX_SAFE_INTEGER}`;
}

/** The owner of the key does not parse a longer value as a number. */
const maxNumberBytes = 64;

function numberIn(bytes: Uint8Array): number | undefined {
  if (bytes.length > maxNumberBytes) return undefined;
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(bytes));
    return typeof value === 'number' && Number.isFinite(value) ? value : undefined;
  } catch {
    return undefined;
  }
}
