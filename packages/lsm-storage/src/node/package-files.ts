/**
 * The files of this package that no bundle can hold: the code of its worker threads, and the native lock. They are found
 * beside this module; where that was put into a bundle, in the package that is installed for the bundle.
 */

import { existsSync } from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import nodeModule from 'node:module';
import { StorageError } from '../core/base/errors.ts';

const PACKAGE = '@kv/lsm-storage';
/** The version in package.json, which a bundle does not contain. */
export const VERSION = '0.3.0';

/** What runs while this module is loaded. */
const LOADING = runningFiles();

/**
 * The path of the code that a worker thread begins with: TypeScript if this module is. Code of another version may not
 * know the jobs of this one, or may write other files.
 */
export function workerEntry(name: 'job-worker' | 'manifest-worker' = 'job-worker'): string {
  const [here = ''] = modulePaths();
  for (const extension of ['.js', '.ts']) {
    // A bundle has a name of its own, and a file beside it that is called as ours would be another's.
    const isInPlace = here.endsWith(join('node', `package-files${extension}`));
    const beside = join(dirname(here), `${name}${extension}`);
    if (isInPlace && existsSync(beside)) return beside;
  }
  const installed = resolved(`${PACKAGE}/package.json`);
  const { version } = requireOf(installed)(installed) as { readonly version: string };
  if (version === VERSION) return join(dirname(installed), 'dist', 'node', `${name}.js`);
  const mend = `run npm install ${PACKAGE}@${VERSION}, or make the bundle again`;
  throw new StorageError('IO_ERROR', `the bundle has ${PACKAGE} ${VERSION}, and beside it is ${version}: ${mend}`);
}

/** The directory of a package that this one depends on. */
export function dependencyDirectory(name: string): string {
  return dirname(resolved(`${name}/package.json`));
}

/** What `require` is in a file. Bundlers would take the function by its name for a task of theirs. */
export function requireOf(path: string | URL): NodeJS.Require {
  return nodeModule.createRequire(path);
}

/** As this module finds it, or the program; then as the package does that is installed for them. */
function resolved(name: string): string {
  for (const start of [...modulePaths(), process.argv[1] ?? '']) {
    // Code that is given as text has a name in brackets.
    if (!isAbsolute(start)) continue;
    const require = requireOf(start);
    const found = resolvedFrom(require, name) ?? resolvedThrough(require, name);
    if (found !== undefined) return found;
  }
  const mend = `install ${PACKAGE} beside the bundle, and leave it out of that (esbuild: --external:${PACKAGE})`;
  throw new StorageError('IO_ERROR', `${dirname(name)} is missing, which cannot be part of a bundle: ${mend}`);
}

function resolvedThrough(require: NodeJS.Require, name: string): string | undefined {
  const installed = resolvedFrom(require, `${PACKAGE}/package.json`);
  return installed === undefined ? undefined : resolvedFrom(requireOf(installed), name);
}

function resolvedFrom(require: NodeJS.Require, name: string): string | undefined {
  try {
    return require.resolve(name);
  } catch {
    return undefined;
  }
}

/**
 * Of this module, or of the bundle that it is part of, and of what loaded that. Some bundlers leave no URL, and some the one that
 * this module had when the bundle was made; which files run is known from the stack.
 */
function modulePaths(): readonly string[] {
  const urls = [import.meta.url as string | undefined, ...LOADING];
  return urls.flatMap((name) => (name?.startsWith('file:') === true ? [fileURLToPath(name)] : (name ?? [])));
}

/** URLs or paths, innermost first. */
function runningFiles(): readonly string[] {
  const { stackTraceLimit } = Error;
  const prepareStackTrace: unknown = Reflect.get(Error, 'prepareStackTrace');
  try {
    Error.stackTraceLimit = Infinity;
    Error.prepareStackTrace = (_error, sites) => sites.map((site) => site.getFileName() ?? '');
    return new Error('its stack').stack as unknown as readonly string[];
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}
