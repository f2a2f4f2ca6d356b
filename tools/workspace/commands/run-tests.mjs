/**
 * `npm test`: all checks in one command and one count. The compiler builds and checks types first. Then references
 * between projects, format, lint and the tests of every project run, several at a time.
 */
import { existsSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { install } from '../install.mjs';
import { listProjects, readJson, root, scratch } from '../places.mjs';
import { createProgress } from '../progress.mjs';
import { Refusal } from '../refusal.mjs';
import { describeCount, describeResults, readCheck, readVitestResults, sumResults } from '../results.mjs';
import { runTool } from '../tools.mjs';
import { bundlePackages } from './bundle-packages.mjs';

/** @typedef {import('../results.mjs').Results} Results */

/**
 * @typedef {object} Check
 * @property {string} name
 * @property {string} label
 * @property {() => Promise<Results>} work
 */

const progress = createProgress({ stream: process.stdout });

/** Tests that take longer are stuck: no project comes near it, however slow the machine is. */
const longestTestRunMs = 60 * 60_000;

/** These checks start first, so that no slow one runs alone at the end. Lint ends before the tests of the workspace write Nx's graph. */
const slow = [
  'rules',
  'test-e2e-clusters',
  'test-e2e-faults',
  'cluster-node',
  'lsm-storage',
  'test-e2e-packages',
  'simulation',
  'cli',
  'node',
  'workspace',
  'dashboard',
  'embedded',
  'local-cluster',
  'bench',
];

/** In CI the end-to-end tests take by far the longest, so they run in parts side by side. The part `clusters` has all other folders. */
const endToEndParts = {
  packages: ['containers', 'network-hosts', 'packages', 'stored-data'],
  faults: ['faults', 'fuzz', 'kill', 'mirror', 'transfers'],
};

/** The only tests that reach a server outside this machine: the npm registry. */
const installing = 'test-e2e-packages';

/** How many checks run at the same time: more than there are processors, since tests of real processes and disks often wait. */
const lanes = Math.min(availableParallelism() + 2, 6);

/** @param {string[]} argv */
export async function main(argv) {
  if (argv.some((argument) => argument !== '--no-skips')) {
    throw new Refusal('npm test runs everything; to test one project: npx nx test NAME');
  }
  await install(progress);
  const built = await show('build, types and bundles', buildAll);
  // After a failed build, `dist` may be out of date.
  const isBuilt = built.failures.length === 0;
  const tests = listProjects().flatMap(({ name, folder }) =>
    Object.entries(partsOf(name)).map(([part, filter]) => ({
      name: part,
      label: `tests of ${part}`,
      work: () => runTests(part, folder, filter, isBuilt),
    })),
  );
  const checks = [{ name: 'rules', label: 'references, format and lint', work: checkRules }, ...tests];
  const rank = (/** @type {Check} */ { name }) => (slow.includes(name) ? slow.indexOf(name) : slow.length);
  const results = await runAll(checks.sort((a, b) => rank(a) - rank(b)));
  return report(sumResults([built, ...results], argv.includes('--no-skips')));
}

async function buildAll() {
  const bundling = bundlePackages().then(
    () => readCheck('bundles', 0, ''),
    (error) => readCheck('bundles', 1, String(error)),
  );
  return sumResults(await Promise.all([checkWith('build and types', 'tsc', ['--build']), bundling]), false);
}

/**
 * @param {string} name of a project
 * @returns {Record<string, readonly string[]>} what Vitest is told to run, by the part's name
 */
function partsOf(name) {
  if (name !== 'test-e2e') return { [name]: [] };
  const parts = Object.entries(endToEndParts);
  return Object.fromEntries([
    [`${name}-clusters`, parts.flatMap(([, folders]) => folders.map((folder) => `--exclude=src/${folder}/**`))],
    ...parts.map(([part, folders]) => [`${name}-${part}`, folders.map((folder) => `src/${folder}/`)]),
  ]);
}

/**
 * @param {readonly Check[]} checks started in this order
 * @returns {Promise<Results[]>}
 */
async function runAll(checks) {
  const waiting = [...checks];
  /** @type {Results[]} */
  const results = [];
  const lane = async () => {
    for (let check = waiting.shift(); check !== undefined; check = waiting.shift()) {
      results.push(await show(check.label, check.work));
    }
  };
  await Promise.all(Array.from({ length: lanes }, lane));
  return results;
}

/**
 * @param {string} label
 * @param {() => Promise<Results>} work
 */
function show(label, work) {
  return progress.during(label, work, (results) => {
    return `${results.failures.length === 0 ? '✓' : '✗'} ${label}: ${describeCount(results)},`;
  });
}

/** The first check makes Nx's graph of projects. Without that graph, ESLint's dependency rules would check nothing. */
async function checkRules() {
  const results = [
    await checkWith('references between projects (npx nx sync mends them)', 'nx', ['sync:check']),
    await checkWith('format', 'biome', ['format', '.']),
    await checkWith('lint of imports', 'eslint', ['.']),
    await checkWith('lint', 'oxlint', ['.']),
  ];
  return sumResults(results, false);
}

/**
 * @param {string} name
 * @param {import('../tools.mjs').Tool} tool
 * @param {string[]} argv
 */
async function checkWith(name, tool, argv) {
  const { code, output } = await runTool(tool, argv, `${tool}.log`, { limitMs: longestTestRunMs });
  return readCheck(name, code, output);
}

/**
 * @param {string} name of a project, or of its part
 * @param {string} folder of the project
 * @param {readonly string[]} filter for Vitest
 * @param {boolean} isBuilt true if the tests can use the built files and the bundles
 */
async function runTests(name, folder, filter, isBuilt) {
  const reportFile = join(scratch, `test-${name}.json`);
  rmSync(reportFile, { force: true });
  const options = ['run', '--allowOnly=false', '--passWithNoTests=false', '--maxWorkers=1'];
  const mode = isBuilt ? ['--mode=built'] : [];
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${reportFile}`];
  const env = {
    // The tests start hundreds of processes. The bundled node starts sooner, and is the one that users run.
    ...(isBuilt && { KV_NODE_PROGRAM: join(root, 'dist/cli/node.js') }),
    // With this variable, every process reads all root certificates at its start.
    ...(name !== installing && { NODE_EXTRA_CA_CERTS: undefined }),
  };
  const { code, output } = await runTool('vitest', [...options, ...mode, ...filter, ...reporters], `test-${name}.log`, {
    cwd: join(root, folder),
    env,
    limitMs: longestTestRunMs,
  });
  return readVitestResults(name, existsSync(reportFile) ? readJson(reportFile) : undefined, code, output);
}

/** @param {Results} total */
function report(total) {
  if (process.env['KV_THOROUGH'] === undefined) {
    progress.line('CI also runs the long tests and more cases of the others: KV_THOROUGH=1 npm test');
  }
  for (const line of describeResults(total)) progress.line(line);
  return total.failures.length === 0 ? 0 : 1;
}
