/**
 * `npm test`: everything that must hold, in one command and one count: references between projects, format, the build,
 * then lint with the dependency rules, types and the tests of every project, three of these at a time.
 */
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { runChild } from '../children.mjs';
import { install } from '../install.mjs';
import { readTasks, runNx } from '../nx.mjs';
import { listProjects, readJson, root, scratch } from '../places.mjs';
import { createProgress } from '../progress.mjs';
import { Refusal } from '../refusal.mjs';
import { describeCount, readCheck, readTaskResults, readVitestResults, sumResults } from '../results.mjs';

/** @typedef {import('../results.mjs').Results} Results */

/**
 * @typedef {object} Check
 * @property {string} label
 * @property {() => Promise<Results>} work
 * @property {'changes' | 'uses'} [built] what it does with the files in `dist`
 */

const progress = createProgress({ stream: process.stdout });

/** Tests that take longer are stuck: no project comes near it, however slow the machine is. */
const longestTestRunMs = 60 * 60_000;

/** These projects start first, so that no slow one runs alone at the end. */
const slow = ['workspace', 'test-e2e', 'simulation', 'lsm-storage', 'node', 'cluster-node'];

/** The tests of this project build, which replaces the files in `dist`. */
const builder = 'workspace';
/** Their tests start programs from `dist`. */
const starters = ['test-e2e', 'node', 'cli', 'bench', 'local-cluster', 'examples'];

/** End-to-end tests of what users install. All of them bundle it into the same folder, so they run one after the other. */
const bundlers = ['src/containers', 'src/network-hosts', 'src/packages', 'src/stored-data'];

/** How many checks run at the same time: one more than there are processors, since tests of real processes often wait. */
const lanes = 3;

/** @param {string[]} argv */
export async function main(argv) {
  if (argv.some((argument) => argument !== '--no-skips')) {
    throw new Refusal('npm test runs everything; to test one project: npx nx test NAME');
  }
  await install(progress);
  const rank = (/** @type {string} */ name) => (slow.includes(name) ? slow.indexOf(name) : slow.length);
  const projects = listProjects().sort((a, b) => rank(a.name) - rank(b.name));
  const results = [
    await show('references between projects', checkReferences),
    await show('format', checkFormat),
    await show('build', () => checkBuild(projects)),
  ];
  const tests = projects.flatMap((project) =>
    Object.entries(partsOf(project.name)).map(([part, filter]) => ({
      label: `tests of ${project.name}${part}`,
      work: () => runTests(project, part, filter),
      built: useOfBuilt(project.name),
    })),
  );
  const [building, clusters, packages, ...others] = tests;
  const lint = { label: 'lint', work: checkLint };
  const types = { label: 'types', work: checkTypes, built: /** @type {const} */ ('uses') };
  results.push(...(await runAll([building, lint, clusters, packages, types, ...others])));
  return report(sumResults(results, argv.includes('--no-skips')));
}

/**
 * The tests of a project run one after the other. Only the end-to-end tests, which take by far the longest, have two parts that run side
 * by side.
 *
 * @param {string} name of a project
 * @returns {Record<string, readonly string[]>} what Vitest is told to run, by the part's name
 */
function partsOf(name) {
  if (name !== 'test-e2e') return { '': [] };
  return { '-clusters': bundlers.map((folder) => `--exclude=${folder}/**`), '-packages': bundlers };
}

/**
 * @param {string} name of a project
 * @returns {Check['built']}
 */
function useOfBuilt(name) {
  if (name === builder) return 'changes';
  return starters.includes(name) ? 'uses' : undefined;
}

/**
 * @param {readonly Check[]} checks started in this order, except that no check rebuilds `dist` while another one uses it
 * @returns {Promise<Results[]>}
 */
async function runAll(checks) {
  const waiting = [...checks];
  /** @type {Set<Check>} */
  const running = new Set();
  /** @type {Results[]} */
  const results = [];
  const next = () => {
    const uses = [...running].flatMap(({ built }) => built ?? []);
    const mayBegin = (/** @type {Check} */ { built }) =>
      built === undefined || uses.every((other) => other === 'uses' && built === 'uses');
    const at = waiting.findIndex(mayBegin);
    return at < 0 ? undefined : waiting.splice(at, 1)[0];
  };
  const lane = async () => {
    for (let check = next(); check !== undefined; check = next()) {
      running.add(check);
      results.push(await show(check.label, check.work));
      running.delete(check);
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

async function checkReferences() {
  const { code, output } = await runNx(['sync:check'], 'sync.log');
  return readCheck('references between projects (npx nx sync mends them)', code, output);
}

function checkFormat() {
  return checkWith('format', ['node_modules/@biomejs/biome/bin/biome', 'format', '.']);
}

/** @param {readonly import('../places.mjs').Project[]} projects */
async function checkBuild(projects) {
  const { code, output } = await runNx(['run-many', '-t', 'build', '--skip-sync'], 'build.log');
  const expected = projects.map(({ name }) => `${name}:build`);
  return readTaskResults(readTasks(output), expected, code, output);
}

/** Lints all projects in one process, which reads shared files once. `npm run lint` goes project by project. */
function checkLint() {
  return checkWith('lint', ['node_modules/eslint/bin/eslint.js', '.']);
}

/** Checks all projects in one process. The compiler skips those that the build has already checked. */
function checkTypes() {
  return checkWith('types', ['node_modules/typescript/bin/tsc', '--build']);
}

/**
 * @param {string} name
 * @param {string[]} argv
 */
async function checkWith(name, argv) {
  const logFile = join(scratch, `${name}.log`);
  const code = await runNode(argv, root, logFile);
  return readCheck(name, code, readLog(logFile));
}

/**
 * @param {import('../places.mjs').Project} project
 * @param {string} part
 * @param {readonly string[]} filter
 */
async function runTests({ name, folder }, part, filter) {
  const cwd = join(root, folder);
  const reportFile = join(cwd, `out-tsc/test${part}-report.json`);
  mkdirSync(join(cwd, 'out-tsc'), { recursive: true });
  rmSync(reportFile, { force: true });
  const vitest = join(root, 'node_modules/vitest/vitest.mjs');
  const options = ['run', '--allowOnly=false', '--passWithNoTests=false', '--maxWorkers=1'];
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${reportFile}`];
  const logFile = join(cwd, `out-tsc/test${part}.log`);
  const code = await runNode([vitest, ...options, ...filter, ...reporters], cwd, logFile);
  const report = existsSync(reportFile) ? readJson(reportFile) : undefined;
  return readVitestResults(name, report, code, readLog(logFile));
}

/**
 * @param {string[]} argv
 * @param {string} cwd
 * @param {string} logFile
 */
async function runNode(argv, cwd, logFile) {
  const output = openSync(logFile, 'w');
  try {
    const env = { ...process.env, FORCE_COLOR: '0' };
    return await runChild(process.execPath, argv, { cwd, env, output, limitMs: longestTestRunMs });
  } finally {
    closeSync(output);
  }
}

/** @param {string} logFile */
function readLog(logFile) {
  return stripVTControlCharacters(readFileSync(logFile, 'utf8'));
}

/** @param {Results} total */
function report(total) {
  const shown = total.failures.filter(({ output }) => output !== '');
  for (const { name, output } of shown) progress.line(`\n✗ ${name}\n${output}`);
  if (total.failures.length > 0) progress.line('');
  for (const { name } of total.failures) progress.line(`failed: ${name}`);
  for (const name of total.skipped) progress.line(`skipped: ${name}`);
  progress.line(describeCount(total));
  return total.failures.length === 0 ? 0 : 1;
}
