/** Runs the installed tools. Nx gets no daemon and no worker processes, so that nothing outlives the command. */
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { runChild } from './children.mjs';
import { root, scratch } from './places.mjs';

/** Inside node_modules. The package `typescript` is version 6, whose API other tools need; version 7 compiles. */
const programs = {
  biome: '@biomejs/biome/bin/biome',
  eslint: 'eslint/bin/eslint.js',
  nx: 'nx/dist/bin/nx.js',
  oxlint: 'oxlint/bin/oxlint',
  tsc: '@typescript/native/bin/tsc',
  vite: 'vite/bin/vite.js',
  vitest: 'vitest/vitest.mjs',
};

/** @typedef {keyof typeof programs} Tool */
/** @typedef {Partial<Omit<import('./children.mjs').ChildOptions, 'output'>>} ToolOptions `env` is added to ours */

const nxSettings = {
  NX_DAEMON: 'false',
  NX_ISOLATE_PLUGINS: 'false',
  NX_TUI: 'false',
  NX_NO_CLOUD: 'true',
  NX_CACHE_DIRECTORY: join(scratch, 'cache'),
};

/** @param {Tool} tool @returns {string} the file that Node runs */
export function programOf(tool) {
  return join(root, 'node_modules', programs[tool]);
}

/**
 * Runs a tool in our own terminal.
 *
 * @param {Tool} tool
 * @param {readonly string[]} argv
 * @param {ToolOptions} [options]
 */
export function showTool(tool, argv, options = {}) {
  return start(tool, argv, 'inherit', options);
}

/**
 * Runs a tool with its output in a file.
 *
 * @param {Tool} tool
 * @param {readonly string[]} argv
 * @param {string} logName under `.nx/`
 * @param {ToolOptions} [options]
 * @returns {Promise<{ code: number, output: string }>}
 */
export async function runTool(tool, argv, logName, options = {}) {
  mkdirSync(scratch, { recursive: true });
  const logFile = join(scratch, logName);
  const file = openSync(logFile, 'w');
  try {
    const code = await start(tool, argv, file, { ...options, env: { FORCE_COLOR: '0', ...options.env } });
    return { code, output: stripVTControlCharacters(readFileSync(logFile, 'utf8')) };
  } finally {
    closeSync(file);
  }
}

/** @param {Tool} tool @param {readonly string[]} argv @param {number | 'inherit'} output @param {ToolOptions} options */
function start(tool, argv, output, options) {
  const env = { ...process.env, ...nxSettings, ...options.env };
  return runChild(process.execPath, [programOf(tool), ...argv], { cwd: root, ...options, env, output });
}
