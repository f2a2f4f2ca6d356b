/** The smaller npm scripts: each installs and builds what it needs quietly, then becomes the program that it runs. */
import { randomInt } from 'node:crypto';
import { existsSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from '../build.mjs';
import { runChild } from '../children.mjs';
import { install } from '../install.mjs';
import { listProjects, root } from '../places.mjs';
import { createProgress } from '../progress.mjs';
import { Refusal } from '../refusal.mjs';
import { reportAllRuns } from '../saved-results.mjs';
import { listTaggedFiles } from '../tagged-files.mjs';
import { showTool } from '../tools.mjs';
import { main as packPackages } from './pack-packages.mjs';

/** @typedef {import('../progress.mjs').Progress} Progress */

/** @type {Record<string, (argv: string[], progress: Progress) => Promise<number | undefined>>} */
const tasks = {
  async simulate(argv, progress) {
    await build(['simulation'], progress);
    return become('packages/simulation/dist/cli/main.js', argv);
  },
  async bench(argv, progress) {
    await build(['bench', 'node', 'cli'], progress);
    return become('tools/bench/dist/cli.js', argv);
  },
  async e2e(argv, progress) {
    await build(['test-e2e', 'node', 'cli'], progress);
    return become('test-e2e/dist/cli.js', argv);
  },
  async example([name = 'quickstart', ...argv], progress) {
    await build(['examples', 'node'], progress);
    const examples = listExamples();
    const file = examples.get(name);
    if (file === undefined) {
      throw new Refusal(
        `there is no example ${name}: npm run example -- NAME, where NAME is one of ${[...examples.keys()].join(', ')}`,
      );
    }
    return becomeExample(`examples/dist/${file}`, argv);
  },
  async screenshot(_argv, progress) {
    await build(['node', 'local-cluster', 'dashboard'], progress);
    const argv = ['apps/dashboard/src/testing/screenshot.ts'];
    return runChild(process.execPath, argv, { cwd: root, output: 'inherit' });
  },
  // `main` has done it.
  install: () => Promise.resolve(0),
  count: (stages) => Promise.resolve(reportAllRuns(stages)),
  'one-loopback': async () => (await import('./run-tests.mjs')).runLoopbackTests(),
  soak,
  pack: packPackages,
  format: () => showTool('biome', ['format', '--write', '.']),
  lint: (argv) => showTool('nx', ['run-many', '-t', 'lint', ...argv]),
  affected: (argv) => showTool('nx', ['affected', '-t', 'lint', 'typecheck', 'test', ...argv]),
};

/** @param {string[]} argv */
export async function main([name, ...argv]) {
  const progress = createProgress({ stream: process.stderr, quietMs: 2_000 });
  await install(progress);
  return tasks[name](argv, progress);
}

/**
 * Runs another program in this process, which then owns the signals, the exit code and the terminal.
 *
 * @param {string} file
 * @param {string[]} argv
 */
async function become(file, argv) {
  const path = join(root, file);
  if (!existsSync(path)) throw new Refusal(`${file} does not exist, though it was built`);
  process.argv = [process.execPath, path, ...argv];
  await import(pathToFileURL(path).href);
  return undefined;
}

/**
 * Examples catch no errors, to stay short. If the cluster is not running, the user gets the client's message without a stack.
 *
 * @param {string} file
 * @param {string[]} argv
 */
async function becomeExample(file, argv) {
  try {
    return await become(file, argv);
  } catch (error) {
    if (!(error instanceof Error) || error.name !== 'KvError') throw error;
    const hint = 'code' in error && error.code === 'UNREACHABLE' ? ' npm start' : '';
    throw new Refusal(`${error.message}${hint}`);
  }
}

/** An example is one file, or a folder with `main.js`. @returns {Map<string, string>} the files by the names of the examples */
function listExamples() {
  const programs = globSync(['*.js', '*/main.js'], { cwd: join(root, 'examples/dist') }).sort();
  return new Map(programs.map((file) => [file.replace(/(\/main)?\.js$/, ''), file]));
}

/**
 * The long form of the tests that `npm test` runs in part, for minutes each. First real processes: under faults, with damaged frames and
 * slow clients, while members come and go, and started as the documentation tells users to. Then the storage engine.
 *
 * @param {string[]} argv for vitest, such as a part of a file's name: then only the storage engine, for longer
 * @param {Progress} progress
 */
async function soak(argv, progress) {
  if (argv.length > 0) return soakTests('packages/lsm-storage', 40, argv);
  await build(['test-e2e', 'node', 'cli', 'simulation'], progress);
  /** @type {string[]} */
  const outcomes = [];
  let failed = 0;
  /**
   * @param {string} name
   * @param {Promise<number>} running
   */
  const follow = async (name, running) => {
    const began = performance.now();
    const code = await running;
    failed = code || failed;
    outcomes.push(`${code === 0 ? '✓' : '✗'} ${name}: ${((performance.now() - began) / 60_000).toFixed(1)} min`);
  };
  const shuffle = `--shuffle=${randomInt(1, 1_000_000)}`;
  await follow(
    `npm test -- ${shuffle}`,
    runChild(process.execPath, ['tools/workspace/test.mjs', shuffle], { cwd: root, output: 'inherit', ...limit }),
  );
  for (const command of longTests) {
    const [folder, ...options] = command.split(' ');
    const line = [join(root, folder, 'dist/cli.js'), ...options];
    await follow(command, runChild(process.execPath, line, { cwd: root, output: 'inherit', ...limit }));
  }
  for (const scenario of simulations) {
    const options = `--count 20 --no-bug-search --scenario ${scenario}`.split(' ');
    const line = [join(root, 'packages/simulation/dist/cli/main.js'), ...options];
    await follow(
      `simulation ${scenario}`,
      runChild(process.execPath, line, { cwd: root, output: 'inherit', ...limit }),
    );
  }
  await follow(
    'simulation, fixed seeds',
    soakTests('packages/simulation', 1, ['src/run-seed', 'src/centres/relocation'], limit),
  );
  await follow(
    'the documented steps',
    soakTests('test-e2e', 1, ['src/network-hosts', 'src/packages/packages.test.ts'], limit),
  );
  await follow('Next.js', soakTests('test-e2e', 1, ['src/embedded/installed'], limit));
  await follow('transfers', soakTests('test-e2e', 1, ['src/transfers'], limit));
  await follow('upgrades', soakTests('test-e2e', 1, ['src/upgrade'], limit));
  await follow('released clients', soakTests('test-e2e', 1, ['src/client-comparison'], limit));
  await follow('Redis parser', soakTests('packages/resp', 1, ['src/protocol'], limit));
  await follow('Redis replies', soakTests('apps/node', 1, ['src/fronts/redis/differential'], limit));
  await follow('Redis applications', soakTests('test-e2e', 1, ['src/redis/applications'], limit));
  await follow('backups', soakTests('apps/cli', 1, ['src/backup/model'], limit));
  await follow('imports', soakTests('apps/cli', 1, ['src/transfer/every-line'], limit));
  await follow('crashes in a split', soakTests('packages/cluster-node', 1, ['src/services/split/crashes'], limit));
  await follow('idle links', soakTests('packages/simulation', 1, ['src/links/quiet-pairs'], limit));
  await follow('collections', soakTests('packages/collections', 1, ['src/model'], limit));
  for (const { folder, file } of listSoakFiles()) {
    await follow(`${folder}/${file}`, soakTests(folder, 1, [file, '--tagsFilter=soak'], limit));
  }
  await follow('storage engine', soakTests('packages/lsm-storage', 10, [], limit));
  for (const outcome of outcomes) console.log(outcome);
  return failed;
}

/** @returns {{ folder: string, file: string }[]} the files that have tests with the tag `soak`, and the folders of their projects */
export function listSoakFiles() {
  return listProjects().flatMap(({ folder }) => listTaggedFiles(folder, 'soak').map((file) => ({ folder, file })));
}

/** A long test that exceeds this limit is stuck, and must not hold up the others. */
const limit = { limitMs: 30 * 60_000 };

/** Each entry is a scenario of the simulator, followed by its options. */
const simulations = [
  'mixed',
  'mixed --slowdown 10',
  'membership',
  'watch',
  'strong-watch',
  'centres',
  'atomic',
  'unattended',
  'replacement',
  'collections',
  'overload',
  'recovery',
  'maintenance',
  'restore',
  'latency',
  'timestamps',
  'scaling',
  'links',
  'years --changes 3000 --count 1',
  'erasure',
];

/** Each entry is the folder of a program, followed by its options. */
const longTests = [
  'test-e2e kill',
  'test-e2e faults',
  'test-e2e faults --machines',
  'test-e2e fuzz --requests 10000 --frames 1000000',
  'test-e2e slow',
  'test-e2e elastic',
  'test-e2e mirror',
  // Nodes that come and go without being killed: no call may fail.
  'tools/bench elastic --quick --event join --values 50000 --rate 1000',
  'tools/bench collections --quick',
  'tools/bench latency --quick',
  'tools/bench overload --quick',
  'test-e2e centres',
  'test-e2e autoscaling',
  'test-e2e autoscaling --racks',
  'test-e2e unattended',
  'test-e2e kubernetes',
  'test-e2e systemd',
  'test-e2e compose',
];

/**
 * Every step instead of one in many, and new seeds each time.
 *
 * @param {string} project its folder
 * @param {number} times as much as in `npm test`
 * @param {string[]} argv for vitest
 * @param {{ limitMs?: number }} [limited] default: it takes as long as it takes
 */
function soakTests(project, times, argv = [], limited = {}) {
  return showTool('vitest', ['run', ...argv], {
    cwd: join(root, project),
    env: { KV_SOAK: String(times), KV_THOROUGH: '1', KV_MODEL_RUNS: '30' },
    ...limited,
  });
}
