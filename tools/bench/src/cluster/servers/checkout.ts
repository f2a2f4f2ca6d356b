/** Another built checkout of this repository, which a suite measures beside this one. */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { path, UsageError } from '../../command-line.ts';

export const nodeProgram = (checkout: string): string => join(checkout, 'apps/node/dist/main.js');

/** The script of `kv`: the one that `npm run pack` has bundled, or else that of the build. */
export function commandProgram(checkout: string): string {
  const bundled = join(checkout, 'dist/cli/kv.cjs');
  return existsSync(bundled) ? bundled : join(checkout, 'apps/cli/dist/kv.cjs');
}

export function builtCheckout(text: string, flag: string): string {
  if (existsSync(nodeProgram(text))) return path(text, flag);
  throw new UsageError(`${flag} takes a built checkout, but there is no ${nodeProgram(text)}`);
}

/** Imports one of our packages. @param checkout undefined for this one */
export async function importFrom<Exports>(name: string, checkout: string | undefined): Promise<Exports> {
  if (checkout === undefined) return (await import(name)) as Exports;
  return (await import(pathToFileURL(createRequire(join(checkout, 'package.json')).resolve(name)).href)) as Exports;
}

export function versionOf(checkout: string): string {
  return (JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')) as { version: string }).version;
}
