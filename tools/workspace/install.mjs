/**
 * Installs the packages only if the installation does not match this lock file, this Node and this platform. A stamp
 * inside node_modules records all three. `npm ci` removes the stamp, so an interrupted or manual installation has none
 * and is repeated.
 */
import { createHash } from 'node:crypto';
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { runChild } from './children.mjs';
import { explainInstallFailure, explainLoadFailure } from './install-failure.mjs';
import { withLock } from './lock.mjs';
import { isReadOnly, root, scratch } from './places.mjs';
import { Refusal } from './refusal.mjs';

/**
 * @typedef {object} Surroundings
 * @property {string | Buffer} lockFile the content of package-lock.json
 * @property {string} abi the binary interface of this Node: compiled packages work with one only
 * @property {string} platform
 * @property {string} arch
 */

/**
 * Returns the stamp that identifies an installation.
 *
 * @param {Surroundings} surroundings
 * @returns {string}
 */
export function stampOf({ lockFile, abi, platform, arch }) {
  return createHash('sha256').update(`${abi}\n${platform}\n${arch}\n`).update(lockFile).digest('hex');
}

/**
 * @param {string} at the root of the workspace
 * @returns {boolean} whether node_modules there belongs to what it is used with
 */
export function isInstalled(at) {
  const stampFile = join(at, 'node_modules', stampName);
  return existsSync(stampFile) && readFileSync(stampFile, 'utf8') === currentStamp(at);
}

const stampName = '.install-stamp';
const logName = 'npm-install.log';

/**
 * @param {import('./progress.mjs').Progress} progress
 * @returns {Promise<void>}
 */
export async function install(progress) {
  if (isInstalled(root)) return;
  if (isReadOnly()) {
    if (existsSync(join(root, 'node_modules'))) return;
    throw new Refusal(`packages must be installed, and ${root} cannot be written: run npm ci there as its owner`);
  }
  await progress.during(`installing packages (log: ${logName})`, installOnce, () => 'packages installed');
}

function installOnce() {
  return withLock(join(scratch, 'install.lock'), async () => {
    // Another command may have installed while this one waited for the lock.
    if (!isInstalled(root)) await installNow();
  });
}

/** @param {string} at */
function currentStamp(at) {
  const lockFile = readFileSync(join(at, 'package-lock.json'));
  return stampOf({ lockFile, abi: process.versions.modules, platform: process.platform, arch: process.arch });
}

async function installNow() {
  const logFile = join(root, logName);
  const output = openSync(logFile, 'w');
  const stamp = currentStamp(root);
  try {
    const [command, ...argv] = npmCommand();
    const options = ['ci', '--include=dev', '--no-audit', '--no-fund', '--loglevel=notice', '--foreground-scripts'];
    // Otherwise node-gyp compiles one file after the other, where zstd-napi has no prebuilt binary.
    const env = { JOBS: 'max', ...process.env };
    const code = await runChild(command, [...argv, ...options], { cwd: root, env, output });
    if (code !== 0) {
      const missing = ['python3', 'make', 'c++'].filter((tool) => !isOnPath(tool));
      throw new Refusal(`${explainInstallFailure(readFileSync(logFile, 'utf8'), missing)} (whole output: ${logFile})`);
    }
    await requireLoadable(output, logFile);
  } finally {
    closeSync(output);
  }
  writeFileSync(join(root, 'node_modules', stampName), stamp);
}

/**
 * The npm that runs this script, if one does; else the one on the path. Yarn and others name themselves in the same variable.
 *
 * @param {NodeJS.ProcessEnv} [env]
 * @returns {string[]}
 */
export function npmCommand({ npm_execpath: running = '' } = process.env) {
  return running.endsWith('/npm-cli.js') ? [process.execPath, running] : ['npm'];
}

/**
 * Only loading a compiled package proves that it is installed, because npm can be told to skip its scripts.
 *
 * @param {number} output
 * @param {string} logFile
 */
async function requireLoadable(output, logFile) {
  const script = `new (require('better-sqlite3'))(':memory:').close(); require('zstd-napi').compress(Buffer.from('a'))`;
  const code = await runChild(process.execPath, ['-e', script], { cwd: root, output });
  if (code !== 0) throw new Refusal(`${explainLoadFailure(readFileSync(logFile, 'utf8'))} (whole output: ${logFile})`);
}

/** @param {string} tool */
function isOnPath(tool) {
  return (process.env['PATH'] || '').split(delimiter).some((folder) => existsSync(join(folder, tool)));
}
