/** Another built checkout of this repository, which a suite measures beside this one. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { path, UsageError } from '../../command-line.ts';

export const nodeProgram = (checkout: string): string => join(checkout, 'apps/node/dist/main.js');

export function builtCheckout(text: string, flag: string): string {
  if (existsSync(nodeProgram(text))) return path(text, flag);
  throw new UsageError(`${flag} takes a built checkout, but there is no ${nodeProgram(text)}`);
}

export function versionOf(checkout: string): string {
  return (JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')) as { version: string }).version;
}
