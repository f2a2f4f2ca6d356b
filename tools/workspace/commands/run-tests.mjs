/**
 * `npm test`: all checks in one command and one count. The compiler builds and checks types first. Then references
 * between projects, format, lint and the tests of every project run, as `schedule.mjs` arranges them. The tests with
 * the tag `thorough` are left out. `--long` runs only those, and `KV_THOROUGH` adds them to the others.
 * `--shuffle=SEED` runs the files of each part in a random order.
 */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { install } from '../install.mjs';
import { listProjects, readJson, root, scratch } from '../places.mjs';
import { createProgress } from '../progress.mjs';
import { Refusal } from '../refusal.mjs';
import {
  countLongTests,
  describeCount,
  describeLeftOut,
  describeResults,
  describeSlowest,
  describeWarnings,
  readCheck,
  readVitestResults,
  sumResults,
} from '../results.mjs';
import { saveResults } from '../saved-results.mjs';
import { planParts, runParts } from '../schedule.mjs';
import { listLongFiles, listLoopbackFiles, listTaggedFiles } from '../tagged-files.mjs';
import { runTool } from '../tools.mjs';
import { bundlePackages } from './bundle-packages.mjs';

/** @typedef {import('../results.mjs').Results} Results */
/** @typedef {import('../results.mjs').FileTime} FileTime */
/** @typedef {import('../saved-results.mjs').Selection} Selection */
/** @typedef {import('../results.mjs').RunResults & { times: readonly FileTime[], warnings: readonly string[] }} TestResults */

const progress = createProgress({ stream: process.stdout });

/** Tests that take longer are stuck: no project comes near it, however slow the machine is. */
const longestTestRunMs = 60 * 60_000;

/** The limit for one test in the background, which may get little of a processor for minutes. */
const backgroundTestMs = 20 * 60_000;

/** The only tests that reach a server outside this machine: the npm registry. */
const installing = 'test-e2e-packages';

/** @type {Results} */
const nothing = { passed: 0, failures: [], skipped: [] };

/** @param {string[]} argv */
export async function main(argv) {
  if (argv.some((argument) => !/^--(long|no-skips|shuffle=\d+)$/.test(argument))) {
    throw new Refusal(
      'npm test takes only --long, --no-skips and --shuffle=SEED; to test one project: npx nx test NAME',
    );
  }
  const seed = argv.find((argument) => argument.startsWith('--shuffle='))?.split('=')[1];
  const selection = selectionOf(argv);
  const isLongOnly = selection === 'long';
  await install(progress);
  const built = await show('build, types and bundles', buildAll);
  // After a failed build, `dist` may be out of date.
  const isBuilt = built.failures.length === 0;
  const rules = isLongOnly ? Promise.resolve(nothing) : show('references, format and lint', checkRules);
  // An interrupt may reject it long before it is awaited.
  rules.catch(() => undefined);
  const parts = planParts(listProjects(), isLongOnly ? (folder) => listTaggedFiles(folder, 'thorough') : undefined);
  const tests = await runParts(parts, async (part, workers) => {
    // These tests write Nx's graph of projects, which lint reads.
    if (part.name === 'workspace') await rules;
    return show(`tests of ${part.name}`, () => runTests(part, isBuilt, selection, { workers, seed }));
  });
  // The quick run has counted the build.
  const builds = isLongOnly ? { ...built, passed: 0 } : built;
  const total = sumResults([builds, await rules, ...tests], argv.includes('--no-skips'));
  return report(selection, total, tests);
}

/** For `.ci/one-loopback`. @returns {Promise<number>} the exit code */
export async function runLoopbackTests() {
  const built = await show('build, types and bundles', buildAll);
  const tests = [];
  for (const { name, folder } of listProjects()) {
    const part = { name: `one-loopback-${name}`, folder, filter: listLoopbackFiles(folder), isBackground: false };
    if (part.filter.length > 0) tests.push(await show(`tests of ${part.name}`, () => runTests(part, true, 'all')));
  }
  const total = sumResults([{ ...built, passed: 0 }, ...tests], false);
  saveResults('one-loopback', total);
  for (const line of describeResults(total)) progress.line(line);
  return total.failures.length === 0 ? 0 : 1;
}

/**
 * @param {readonly string[]} argv
 * @returns {Selection}
 */
function selectionOf(argv) {
  if (argv.includes('--long')) return 'long';
  return (process.env['KV_THOROUGH'] ?? process.env['KV_SOAK']) === undefined ? 'quick' : 'all';
}

async function buildAll() {
  const bundling = bundlePackages().then(
    () => readCheck('bundles', 0, ''),
    (error) => readCheck('bundles', 1, String(error)),
  );
  // Projects build side by side anyway. Each further checker of a project resolves the same types again.
  const compiling = checkWith('build and types', 'tsc', ['--build', '--checkers', '1']);
  return sumResults(await Promise.all([compiling, bundling]), false);
}

/**
 * @template {Results} Result
 * @param {string} label
 * @param {() => Promise<Result>} work
 */
function show(label, work) {
  return progress.during(label, work, (results) => {
    return `${results.failures.length === 0 ? '✓' : '✗'} ${label}: ${describeCount(results)},`;
  });
}

/** The first check makes Nx's graph of projects. Without that graph, ESLint's dependency rules would check nothing. */
async function checkRules() {
  const background = { isBackground: true };
  const results = [
    await checkWith('references between projects (npx nx sync mends them)', 'nx', ['sync:check'], background),
    await checkWith('format', 'biome', ['format', '.'], background),
    await checkWith('lint of imports', 'eslint', ['.'], background),
    // The rules that need types run in Go. Rarer garbage collections save a quarter of their CPU time, for 600 MB more memory.
    await checkWith('lint', 'oxlint', ['.'], { ...background, env: { GOGC: '400' } }),
  ];
  return sumResults(results, false);
}

/**
 * @param {string} name
 * @param {import('../tools.mjs').Tool} tool
 * @param {string[]} argv
 * @param {import('../tools.mjs').ToolOptions} [options]
 */
async function checkWith(name, tool, argv, options) {
  const { code, output } = await runTool(tool, argv, `${tool}.log`, { limitMs: longestTestRunMs, ...options });
  return readCheck(name, code, output);
}

/**
 * @param {import('../schedule.mjs').Part} part
 * @param {boolean} isBuilt true if the tests can use the built files and the bundles
 * @param {Selection} selection
 * @param {{ workers?: number, seed?: string | undefined }} [settings] `seed` shuffles the files
 * @returns {Promise<TestResults>}
 */
async function runTests({ name, folder, filter, isBackground }, isBuilt, selection, { workers = 1, seed } = {}) {
  const isLongOnly = selection === 'long';
  const label = isLongOnly ? `long-${name}` : name;
  const [reportFile, timesFile] = [join(scratch, `test-${label}.json`), join(scratch, `times-${label}.json`)];
  for (const file of [reportFile, timesFile]) rmSync(file, { force: true });
  const options = ['run', '--allowOnly=false', '--passWithNoTests=false', `--maxWorkers=${workers}`];
  if (isBuilt) options.push('--mode=built');
  if (isLongOnly) options.push('--tagsFilter=thorough');
  if (seed !== undefined) options.push('--sequence.shuffle.files', `--sequence.seed=${seed}`);
  // Vitest would import these files only to skip them.
  if (selection === 'quick') options.push(...listLongFiles(folder).map((file) => `--exclude=${file}`));
  if (isBackground) options.push(`--testTimeout=${backgroundTestMs}`, `--hookTimeout=${backgroundTestMs}`);
  const reporters = ['default', 'json', join(root, 'tools/workspace/file-times.mjs')].map(
    (each) => `--reporter=${each}`,
  );
  const env = {
    KV_FILE_TIMES: timesFile,
    ...(isLongOnly && { KV_THOROUGH: '1' }),
    // The tests start hundreds of processes. The bundled node starts sooner, and is the one that users run.
    ...(isBuilt && { KV_NODE_PROGRAM: join(root, 'dist/cli/node.js') }),
    // With this variable, every process reads all root certificates at its start.
    ...(name !== installing && { NODE_EXTRA_CA_CERTS: undefined }),
  };
  const argv = [...options, ...filter, ...reporters, `--outputFile.json=${reportFile}`];
  const settings = { cwd: join(root, folder), env, limitMs: longestTestRunMs, isBackground };
  const { code, output } = await runTool('vitest', argv, `test-${label}.log`, settings);
  const vitestReport = existsSync(reportFile) ? readJson(reportFile) : undefined;
  /** @type {FileTime[]} */
  const times = existsSync(timesFile) ? readJson(timesFile) : [];
  return {
    ...readVitestResults(name, vitestReport, code, output, isLongOnly),
    longTests: countLongTests(vitestReport),
    times: times.map((time) => ({ ...time, isBackground })),
    warnings: describeWarnings(vitestReport),
  };
}

/**
 * @param {Selection} selection
 * @param {Results} total
 * @param {readonly TestResults[]} tests
 */
function report(selection, total, tests) {
  const longTests = Object.fromEntries(tests.flatMap((results) => Object.entries(results.longTests)));
  saveResults(selection, { ...total, longTests });
  const times = tests.flatMap((results) => results.times);
  const longFiles = listProjects().flatMap(({ folder }) => listLongFiles(folder)).length;
  const remarks =
    selection === 'quick'
      ? [...describeSlowest(times, 5), ...describeLeftOut(longFiles, longTests)]
      : describeSlowest(times, 20);
  const warnings = tests.flatMap((results) => results.warnings);
  for (const line of [...remarks, ...warnings, ...describeResults(total)]) progress.line(line);
  return total.failures.length === 0 ? 0 : 1;
}
