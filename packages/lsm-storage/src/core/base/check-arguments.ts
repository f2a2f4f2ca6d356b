/** Checks keys, values and names that callers give, before anything is done with them. */

import { StorageError } from './errors.ts';

/** Takes `Uint8Array`s and what is made of them (`Buffer`); `INVALID_ARGUMENT` names what was got instead. */
export function checkBytes(what: string, given: unknown): void {
  if (given instanceof Uint8Array || isBytesOfAnotherRealm(given)) return;
  throw new StorageError('INVALID_ARGUMENT', `a ${what} must be a Uint8Array, got ${nameOf(given)}`);
}

/** Test runners that give each file a realm of its own have two `Uint8Array`s. */
function isBytesOfAnotherRealm(given: unknown): boolean {
  return Object.prototype.toString.call(given) === '[object Uint8Array]' && ArrayBuffer.isView(given);
}

function nameOf(given: unknown): string {
  if (given === null || typeof given !== 'object') return given === null ? 'null' : typeof given;
  return Object.prototype.toString.call(given).slice('[object '.length, -1);
}

const NAME_PATTERN = /^[A-Za-z0-9_][A-Za-z0-9._-]{0,99}$/;

/** Whether a directory may get this name: it is no path, and all systems allow it. */
export function isName(name: string): boolean {
  return NAME_PATTERN.test(name);
}

/** Throws `INVALID_ARGUMENT` unless {@link isName}. */
export function checkName(what: string, name: string): void {
  if (isName(name)) return;
  const needed = 'letters, digits, ".", "_" and "-", at most 100 of them and no "." or "-" in front';
  throw new StorageError('INVALID_ARGUMENT', `the name of a ${what} has ${needed}, got ${JSON.stringify(name)}`);
}
