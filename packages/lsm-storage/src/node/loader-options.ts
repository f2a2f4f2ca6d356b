/** Decides which modules a worker thread loads before its entry point. */

import { pathToFileURL } from 'node:url';
import type { WorkerOptions } from 'node:worker_threads';
import { requireOf } from './package-files.ts';

const SOURCE = '.ts';
const PRELOAD = /(^|[\s"])(-r|--require|--import|--(experimental-)?loader)[\s="]/;
const RESOLUTION = /--preserve-symlinks(-main)?/g;

/** A thread that starts from TypeScript source needs its own loader, whatever its parent uses. Built code needs none. */
export function loaderOptions(entry: URL): WorkerOptions {
  if (!entry.pathname.endsWith(SOURCE)) return withoutPreloads();
  // `import.meta.resolve` is avoided, because bundlers would follow it.
  const api = new URL('esm/api/index.mjs', pathToFileURL(requireOf(entry).resolve('tsx')));
  const loader = `import { register } from '${api.href}'; register();`;
  return { execArgv: ['--import', `data:text/javascript,${encodeURIComponent(loader)}`] };
}

/**
 * By default a thread repeats the `--require` and `--import` of its process, and so would start its own copy of a
 * monitoring agent. Under Yarn's Plug'n'Play it needs them, because they find its packages.
 */
function withoutPreloads(): WorkerOptions {
  const { NODE_OPTIONS = '', ...env } = process.env;
  const flags = [...process.execArgv, NODE_OPTIONS].join(' ');
  if (!PRELOAD.test(flags) || process.versions['pnp'] !== undefined) return {};
  // Pass on only the flags for module resolution, because a thread refuses to start with a flag that is meant for the whole process.
  return { env, execArgv: flags.match(RESOLUTION) ?? [] };
}
