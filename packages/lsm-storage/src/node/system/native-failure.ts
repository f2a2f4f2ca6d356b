/** The one error for a native module that does not load. It gives the loader's cause and a remedy in one line. */

import { StorageError } from '../../core/base/errors.ts';

type NativeModule = 'better-sqlite3' | 'zstd-napi';

const BOTH = 'better-sqlite3 zstd-napi';

/** npm 12, pnpm 10 and Yarn 4 run only the install scripts that the project allows. */
const RUN_SCRIPTS =
  'run its install script with this version of Node. ' +
  'With npm: npm pkg set --json allowScripts.better-sqlite3=true allowScripts.zstd-napi=true && ' +
  `npm rebuild --ignore-scripts=false ${BOTH}. With pnpm: pnpm approve-builds && pnpm rebuild ${BOTH}. ` +
  'With Yarn: set "built": true for both in dependenciesMeta of package.json, and run yarn install';

/** A rebuild would download the same binary again, and better-sqlite3 13 has its binary in its package. */
const FOR_OLDER_LIBC: Readonly<Record<NativeModule, string>> = {
  'better-sqlite3':
    'pin better-sqlite3 to version 12, with npm pkg set overrides.better-sqlite3=12 && npm update better-sqlite3 ' +
    'or the overrides of pnpm',
  'zstd-napi': 'compile it, with npm_config_build_from_source=true npm rebuild zstd-napi',
};

/** True for the errors of Node's loader and of the package `bindings`. */
export function isLoadFailure(cause: unknown): boolean {
  const { code, message = '' } = cause as Partial<NodeJS.ErrnoException>;
  return (
    code === 'ERR_DLOPEN_FAILED' || code === 'MODULE_NOT_FOUND' || message.startsWith('Could not locate the bindings')
  );
}

export function nativeFailure(name: NativeModule, cause: unknown): StorageError {
  const [withoutPaths = ''] = (cause as Error).message.split(/ Tried:|\nRequire stack:| Please try/);
  const reason = withoutPaths.replaceAll(/\s+/g, ' ');
  const remedy = /GLIBC(XX)?_/.test(reason) ? `use a newer system, or ${FOR_OLDER_LIBC[name]}` : RUN_SCRIPTS;
  return new StorageError('IO_ERROR', `the native module ${name} does not load (${reason}): ${remedy}`, { cause });
}
