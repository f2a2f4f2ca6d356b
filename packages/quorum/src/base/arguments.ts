/**
 * Checks for callers without TypeScript, and for data that came through JSON or the environment. They run for every
 * request of a node, so they allocate nothing, and refuse only what would give a wrong answer.
 */
import { QuorumError, type QuorumErrorCode } from './errors.ts';

export function invalid(code: QuorumErrorCode, rule: string, given: unknown): QuorumError {
  return new QuorumError(code, `${rule}, got ${describe(given)}`);
}

/** Throws unless `given` is at least `min`. The comparison also accepts a numeric string, and rejects NaN and `undefined`. */
export function checkAtLeast(
  name: string,
  given: number,
  min: number,
  code: QuorumErrorCode = 'INVALID_ARGUMENT',
): void {
  if (!(given >= min)) throw invalid(code, `${name} must be a number of at least ${min}`, given);
}

export function checkNumber(name: string, given: number): void {
  if (Number.isNaN(Number(given))) throw invalid('INVALID_ARGUMENT', `${name} must be a number`, given);
}

/** Rejects strings and promises. They lack the fields of a reply, so they would pass for the reply of an empty replica. */
export function checkReply(reply: object, name = 'a reply'): void {
  if (typeof reply === 'object' && reply !== null && !('then' in reply)) return;
  throw invalid('INVALID_ARGUMENT', `${name} must be an object, parsed and awaited`, reply);
}

/** Describes an argument without showing the content of strings and objects, because they may be stored values. */
function describe(given: unknown): string {
  if (typeof given === 'string') return given === '' ? 'empty text' : 'text';
  if (typeof given === 'function') return 'a function';
  if (typeof given !== 'object' || given === null) return String(given);
  if (Array.isArray(given)) return 'an array';
  return 'then' in given ? 'a promise' : `{ ${Object.keys(given).slice(0, 5).join(', ')} }`;
}
