/** Checks the options that `abstract-level` passes on unchecked. */

import { StorageError } from '../core/base/errors.ts';
import { OptionNames } from '../core/base/option-names.ts';
import { OPEN_OPTION_NAMES, type OpenStorageOptions } from '../node/open-storage.ts';

/** These options only tune LevelDB, so they can be ignored for a program that was written for `classic-level`. */
const CLASSIC_LEVEL_OPTIONS = [
  'cacheSize',
  'writeBufferSize',
  'blockSize',
  'maxOpenFiles',
  'blockRestartInterval',
  'maxFileSize',
  'multithreading',
];

const OPEN = new OptionNames<OpenStorageOptions & Record<'keyEncoding' | 'valueEncoding', unknown>>(
  'LsmLevel',
  { keyEncoding: true, valueEncoding: true, ...OPEN_OPTION_NAMES },
  ['passive', ...CLASSIC_LEVEL_OPTIONS],
);

/** Names of bounds in earlier versions of Level and in the engine's own API. `clear` refuses them, or it would delete too many keys. */
const FOREIGN_BOUNDS = ['start', 'end', 'from', 'to', 'prefix'];

/**
 * Returns the options that the engine knows. Throws `INVALID_ARGUMENT` for a name that Level does not know either. With `hasHook`, a
 * `postopen` hook gets the options, so any name is accepted except a known name in the wrong case.
 */
export function storageOptionsOf(options: object, hasHook: boolean): OpenStorageOptions {
  const isOurs = (name: string): boolean => OPEN.names.some((known) => known.toLowerCase() === name.toLowerCase());
  OPEN.check(hasHook ? Object.fromEntries(Object.entries(options).filter(([name]) => isOurs(name))) : options);
  return Object.fromEntries(Object.entries(options).filter(([name]) => Object.hasOwn(OPEN_OPTION_NAMES, name)));
}

/** Level lets a call carry options for listeners and hooks, so this refuses only the names that were meant as bounds. */
export function checkClearOptions(options: object): void {
  const name = FOREIGN_BOUNDS.find((bound) => Reflect.get(options, bound) !== undefined);
  if (name === undefined) return;
  throw new StorageError('INVALID_ARGUMENT', `clear has no option ${name}: a bound must be one of gt, gte, lt, lte`);
}
