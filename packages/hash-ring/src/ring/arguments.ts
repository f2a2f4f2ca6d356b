/** Checks the types of arguments, for callers without TypeScript. */
import { RingError, type RingErrorCode } from './errors.ts';

/** Creates the error for an argument of the wrong type. The message shows only the type, because the argument may be a key. */
export function wrongType(rule: string, given: unknown, code: RingErrorCode = 'INVALID_ARGUMENT'): RingError {
  const found = given === null || Number.isNaN(given) ? String(given) : typeof given;
  return new RingError(code, `${rule}, got ${found}`);
}

/** Accepts a number or a numeric string. Rejects other values, which bit operations would silently turn into 0. */
export function checkedNumber(name: string, given: number): number {
  if (Number.isFinite(given)) return given;
  if (typeof given === 'string' && given !== '' && Number.isFinite(Number(given))) return Number(given);
  throw wrongType(`${name} must be a finite number`, given);
}

/** Accepts any byte array, even one from another JavaScript realm, for which `instanceof` would fail. */
export function checkBytes(given: Uint8Array, rule = 'a key must be a Uint8Array'): void {
  if (typeof given === 'object' && (typeof given?.[0] === 'number' || given?.length === 0)) return;
  throw wrongType(rule, given);
}
