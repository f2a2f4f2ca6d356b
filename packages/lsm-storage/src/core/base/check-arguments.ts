/** Validates the arguments of public calls. A check that fails throws `INVALID_ARGUMENT`. */

import { StorageError } from './errors.ts';

/** Accepts a `Uint8Array` or a subclass such as `Buffer`. Otherwise throws `INVALID_ARGUMENT` with the actual type. */
export function checkBytes(what: string, given: unknown): void {
  if (isBytes(given)) return;
  throw wrongType(`a ${what}`, 'a Uint8Array', given);
}

/** True for a `Uint8Array` of any realm. Some test runners give each file its own realm, which has another `Uint8Array` class. */
export function isBytes(given: unknown): given is Uint8Array {
  if (given instanceof Uint8Array) return true;
  return Object.prototype.toString.call(given) === '[object Uint8Array]' && ArrayBuffer.isView(given);
}

export function checkType(name: string, given: unknown, type: 'function' | 'object' | 'string'): void {
  if (typeof given !== type || given === null)
    throw wrongType(name, type === 'object' ? 'an object' : `a ${type}`, given);
}

/** Refuses an empty path, which usually comes from an unset variable and would mean the working directory. */
export function checkPath(name: string, given: string): void {
  checkType(name, given, 'string');
  if (given !== '' && !given.includes('\0')) return;
  throw new StorageError('INVALID_ARGUMENT', `${name} must name a directory, got ${JSON.stringify(given)}`);
}

export function checkCallback(name: string, given: unknown): void {
  if (given !== undefined && given !== null) checkType(name, given, 'function');
}

export function checkMethods(name: string, given: unknown, methods: readonly string[]): void {
  for (const method of methods)
    checkType(`${name}.${method}`, Reflect.get(Object(given) as object, method), 'function');
}

export function checkArray(name: string, given: unknown): void {
  if (!Array.isArray(given)) throw wrongType(name, 'an array', given);
}

/** Accepts a number, and converts a BigInt, a date or a numeric string. Throws `INVALID_ARGUMENT` for anything else. */
export function checkedNumber(name: string, given: unknown): number {
  const isNumeric = typeof given === 'number' || ['string', 'bigint', 'Date'].includes(nameOf(given));
  const number = isNumeric ? Number(given) : NaN;
  if (Number.isNaN(number)) throw wrongType(name, 'a number', given);
  return number;
}

/**
 * Refuses null, and a key passed in place of the options. Other values are accepted, because `keys.map(get)` passes an
 * index here, and `condition && options` may pass `false`.
 */
export function checkOptions(given: unknown): void {
  const isKey = (typeof given === 'string' && given !== '') || ArrayBuffer.isView(given);
  if (given === null || isKey) throw wrongType('the options', 'an object', given);
}

function wrongType(name: string, expected: string, given: unknown): StorageError {
  return new StorageError('INVALID_ARGUMENT', `${name} must be ${expected}, got ${nameOf(given)}`);
}

function nameOf(given: unknown): string {
  if (Number.isNaN(given)) return 'NaN';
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
  // Skip the string check for a number, so that a caller can use a timestamp as the name.
  if (!Number.isFinite(name) && typeof name !== 'bigint') checkType(`the name of a ${what}`, name, 'string');
  if (isName(name)) return;
  const needed = '1 to 100 letters, digits, ".", "_" or "-", and must not start with "." or "-"';
  throw new StorageError(
    'INVALID_ARGUMENT',
    `the name of a ${what} must have ${needed}, got ${JSON.stringify(String(name))}`,
  );
}
