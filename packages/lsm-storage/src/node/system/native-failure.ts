/** Builds the error for a native module that does not load. Its message gives the loader's cause and a remedy in one line. */

import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { StorageError } from '../../core/base/errors.ts';

type NativeModule = 'better-sqlite3' | 'zstd-napi';

const BOTH = 'better-sqlite3 zstd-napi';

interface Remedies {
  /** The commands that allow and run the install scripts, which npm 12, pnpm 10 and Yarn 4 skip unless they are allowed. */
  readonly runScripts: string;
  /**
   * The remedy for an older libc. A rebuild would not help: it downloads the same binary again, and better-sqlite3 13 ships its binary in
   * its package.
   */
  readonly forOlderLibc: Readonly<Record<NativeModule, string>>;
}

const IN_PROJECT: Remedies = {
  runScripts:
    'With npm: npm pkg set --json allowScripts.better-sqlite3=true allowScripts.zstd-napi=true && ' +
    `npm rebuild --ignore-scripts=false ${BOTH}. With pnpm: pnpm approve-builds && pnpm rebuild ${BOTH}. ` +
    'With Yarn: set "built": true for both in dependenciesMeta of package.json, and run yarn install',
  forOlderLibc: {
    'better-sqlite3':
      'pin better-sqlite3 to version 12, with npm pkg set overrides.better-sqlite3=12 && npm update better-sqlite3 ' +
      'or the overrides of pnpm',
    'zstd-napi': 'compile it, with npm_config_build_from_source=true npm rebuild zstd-napi',
  },
};

/**
 * Returns the remedies for a project, or for a global installation (in PREFIX/lib/node_modules). The global commands name the prefix,
 * because a new Node may have another one.
 */
function remediesAt(moduleUrl: string | undefined): Remedies {
  const path = moduleUrl?.startsWith('file:') === true ? fileURLToPath(moduleUrl) : '';
  const [installed, prefix] = /^(.*?)\/lib\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [];
  if (prefix === undefined || existsSync(`${prefix}/lib/package.json`)) return IN_PROJECT;
  const options = `--global --prefix "${prefix}/" --allow-scripts=better-sqlite3,zstd-napi --ignore-scripts=false`;
  return {
    runScripts: `As the owner of the installation: npm rebuild ${options} ${BOTH}`,
    forOlderLibc: {
      'better-sqlite3': `pin better-sqlite3 to version 12, with npm install ${options} better-sqlite3@12 && rm -r "${installed}/node_modules/better-sqlite3"`,
      'zstd-napi': `compile it, with npm_config_build_from_source=true npm rebuild ${options} zstd-napi`,
    },
  };
}

/** True if the error means that a native module did not load, as reported by Node's loader or by the package `bindings`. */
export function isLoadFailure(cause: unknown): boolean {
  const { code, message = '' } = cause as Partial<NodeJS.ErrnoException>;
  return (
    code === 'ERR_DLOPEN_FAILED' || code === 'MODULE_NOT_FOUND' || message.startsWith('Could not locate the bindings')
  );
}

/** @param moduleUrl shows how this package is installed; some bundlers drop it */
export function nativeFailure(
  name: NativeModule,
  cause: unknown,
  moduleUrl: string | undefined = import.meta.url,
): StorageError {
  const [withoutPaths = ''] = (cause as Error).message.split(/ Tried:|\nRequire stack:| Please try/);
  const reason = withoutPaths.replaceAll(/\s+/g, ' ');
  const { runScripts, forOlderLibc } = remediesAt(moduleUrl);
  const remedy = /GLIBC(XX)?_/.test(reason)
    ? `use a newer system, or ${forOlderLibc[name]}`
    : `run its install script with this version of Node. ${runScripts}`;
  return new StorageError('IO_ERROR', `the native module ${name} does not load (${reason}): ${remedy}`, { cause });
}
