/** Installs and builds what the command `kv` needs. It leaves standard input and output to the command. */
import { existsSync, mkdirSync, readdirSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, kvStamp } from '../build.mjs';
import { install } from '../install.mjs';
import { isReadOnly, listProjects, root, scratch } from '../places.mjs';
import { createProgress } from '../progress.mjs';

export async function main() {
  // Only the log level `silent` turns the banner off. In .npmrc it would also hide why an installation fails.
  if (!process.stdout.isTTY && process.env['npm_config_loglevel'] !== 'silent') {
    console.error('npm has put its banner before the output: for the exact output, write npm run -s kv -- …');
  }
  const progress = createProgress({ stream: process.stderr });
  await install(progress);
  if (isBuilt()) return 0;
  const started = new Date();
  await build(['cli'], progress);
  if (isReadOnly()) return 0;
  mkdirSync(scratch, { recursive: true });
  writeFileSync(kvStamp, '');
  utimesSync(kvStamp, started, started);
  return 0;
}

function isBuilt() {
  if (!existsSync(kvStamp) || !existsSync(join(root, 'apps/cli/dist/kv.cjs'))) return false;
  const builtAt = statSync(kvStamp).mtimeMs;
  return listProjects()
    .filter(({ folder }) => /^(apps|packages)\//.test(folder))
    .map(({ folder }) => join(root, folder, 'src'))
    .flatMap((src) => [src, ...readdirSync(src, { recursive: true, encoding: 'utf8' }).map((path) => join(src, path))])
    .every((path) => statSync(path).mtimeMs < builtAt);
}
