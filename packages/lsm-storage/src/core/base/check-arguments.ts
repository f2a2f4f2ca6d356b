/** Validates the keys, values and names that callers pass. */

import { StorageError } from './errors.ts';

/** Accepts a `Uint8Array` or a subclass such as `Buffer`. Otherwise throws `INVALID_ARGUMENT` with the actual type. */
export function checkBytes(what: string, given: unknown): void {
  if (isBytes(given)) return;
  throw new StorageError('INVALID_ARGUMENT', `a ${what} must be a Uint8Array, got ${nameOf(given)}`);
}

/** Some test runners give each file its own realm, which has another `Uint8Array` class. */
export function isBytes(given: unknown): given is Uint8Array {
  if (given instanceof Uint8Array) return true;
  return Object.prototype.toString.call(given) === '[object Uint8Array]' && ArrayBuffer.isView(given);
}

function nameOf(given: unknown): string {
  if (given === null || typeof given !== 'object') return given === null ? 'null' : typeof given;
  return Object.prototype.toString.call(given).slice('[object '.length, -1);
}

const NAME_PATTERN = /^[A-Za-z0-9_][A-Za-z0-9._-]{0,99}$/;

/** True if the name is a portable directory name, not a path. */
export function isName(name: string): boolean {
  return NAME_PATTERN.test(name);
}

/** Throws `INVALID_ARGUMENT` unless {@link isName}. */
export function checkName(what: string, name: string): void {
  if (isName(name)) return;
  const needed = 'letters, digits, ".", "_" and "-", at most 100 of them and no "." or "-" in front';
  throw new StorageError('INVALID_ARGUMENT', `the name of a ${what} has ${needed}, got ${JSON.stringify(name)}`);
}
