/** Builds projects with the native TypeScript compiler. It follows their references, and skips what is up to date. */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { buildDashboard } from './dashboard.mjs';
import { withLock } from './lock.mjs';
import { isReadOnly, listProjects, root, scratch } from './places.mjs';
import { Refusal } from './refusal.mjs';
import { runTool } from './tools.mjs';

/** This file is dated when the last build of `kv` began. Asking the compiler what has changed would take longer than `kv get`. */
export const kvStamp = join(scratch, 'kv-built');

/**
 * One build runs at a time. Two at once could record files as built that the other has removed.
 *
 * @param {readonly string[]} projects their names
 * @param {import('./progress.mjs').Progress} progress
 * @param {{ clean?: boolean }} [options] `clean` first removes what was built before
 */
export async function build(projects, progress, { clean = false } = {}) {
  const wanted = listProjects().filter(({ name }) => projects.includes(name));
  if (isReadOnly()) return requireBuilt(wanted);
  await progress.during(
    'building',
    () =>
      withLock(join(scratch, 'build.lock'), async () => {
        if (clean) removeBuilt(wanted);
        await compile(wanted.map(({ folder }) => join(folder, 'tsconfig.lib.json')));
        if (projects.includes('dashboard')) await buildDashboard();
      }),
    () => 'built',
  );
}

/** @param {readonly import('./places.mjs').Project[]} projects */
function removeBuilt(projects) {
  rmSync(kvStamp, { force: true });
  for (const { folder } of projects) rmSync(join(root, folder, 'dist'), { recursive: true, force: true });
}

/** @param {readonly string[]} configs */
async function compile(configs) {
  const { code, output } = await runTool('tsc', ['--build', '--stopBuildOnErrors', ...configs], 'build.log');
  if (code !== 0) throw new Refusal(`${output.trim()}\nthe build failed`);
}

/** @param {readonly import('./places.mjs').Project[]} projects */
function requireBuilt(projects) {
  const missing = projects.filter(({ folder }) => !existsSync(join(root, folder, 'dist'))).map(({ name }) => name);
  if (missing.length === 0) return;
  const command = `npx nx run-many -t build -p ${missing.join(',')}`;
  throw new Refusal(
    `${missing.join(' and ')} must be built, and ${root} cannot be written: run ${command} there as its owner`,
  );
}
