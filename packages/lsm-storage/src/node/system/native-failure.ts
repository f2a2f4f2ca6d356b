/** Builds the error for a native module that does not load. Its message gives the loader's cause and a remedy in one line. */

import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { StorageError } from '../../core/base/errors.ts';

type NativeModule = 'better-sqlite3' | 'zstd-napi';

/** The commands that mend zstd-napi. */
interface Remedies {
  /** They allow and run the install script, which npm 12, pnpm and Yarn 4 skip unless it is allowed. */
  readonly runScript: string;
  /** For an older libc. The install script would download the same binary again. */
  readonly compile: string;
}

const IN_PROJECT: Remedies = {
  runScript:
    'With npm: npm pkg set --json allowScripts.zstd-napi=true && npm rebuild --ignore-scripts=false zstd-napi. ' +
    'With pnpm: pnpm approve-builds && pnpm rebuild zstd-napi. ' +
    'With Yarn: set "built": true for it in dependenciesMeta of package.json, and run yarn install',
  compile: 'npm_config_build_from_source=true npm rebuild zstd-napi',
};

/**
 * Returns the remedies for a project, or for a global installation (in PREFIX/lib/node_modules). The global commands name the prefix,
 * because a new Node may have another one.
 */
function remediesAt(moduleUrl: string | undefined): Remedies {
  const path = moduleUrl?.startsWith('file:') === true ? fileURLToPath(moduleUrl) : '';
  const [, prefix] = /^(.*?)\/lib\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [];
  if (prefix === undefined || existsSync(`${prefix}/lib/package.json`)) return IN_PROJECT;
  const rebuild = `npm rebuild --global --prefix "${prefix}/" --allow-scripts=zstd-napi --ignore-scripts=false zstd-napi`;
  return {
    runScript: `As the owner of the installation: ${rebuild}`,
    compile: `npm_config_build_from_source=true ${rebuild}`,
  };
}

function remedyFor(name: NativeModule, reason: string, moduleUrl: string | undefined): string {
  // It has no install script, because its package contains its binaries.
  if (name === 'better-sqlite3') return 'compile it, with npm run build-release in the directory of that package';
  const { runScript, compile } = remediesAt(moduleUrl);
  return /GLIBC(XX)?_/.test(reason)
    ? `use a newer system, or compile it, with ${compile}`
    : `run its install script. ${runScript}`;
}

/** True if the error means that a native module did not load. */
export function isLoadFailure(cause: unknown): boolean {
  const { code } = cause as Partial<NodeJS.ErrnoException>;
  return code === 'ERR_DLOPEN_FAILED' || code === 'MODULE_NOT_FOUND';
}

/** @param moduleUrl shows how this package is installed; some bundlers drop it */
export function nativeFailure(
  name: NativeModule,
  cause: unknown,
  moduleUrl: string | undefined = import.meta.url,
): StorageError {
  const [withoutPaths = ''] = (cause as Error).message.split('\nRequire stack:');
  const reason = withoutPaths.replaceAll(/\s+/g, ' ');
  const remedy = remedyFor(name, reason, moduleUrl);
  return new StorageError('IO_ERROR', `the native module ${name} does not load (${reason}): ${remedy}`, { cause });
}
