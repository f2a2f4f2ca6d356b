/**
 * Divides the tests into parts, and decides when each runs. Tests with real clocks wait for much of their time, and miss deadlines
 * without a processor. Tests in virtual time never wait, and have no deadlines. So these run in the background, at a low priority: they
 * get the processor time that the others leave.
 */
import { availableParallelism, totalmem } from 'node:os';

/**
 * @typedef {object} Part one run of Vitest
 * @property {string} name
 * @property {string} folder of its project
 * @property {readonly string[]} filter arguments of Vitest that select its files
 * @property {boolean} isBackground
 */

/** About the most memory that a worker of a part in the background takes. */
const workerBytes = 2 ** 30;

/** The slowest parts start first, so that none runs alone at the end. A part that is not listed runs last, with real clocks. */
const withRealClocks = [
  'test-e2e',
  'test-e2e-machines',
  'test-e2e-faults',
  'test-e2e-packages',
  'cli',
  'node',
  'lsm-storage',
  'dashboard',
  'local-cluster',
  'embedded',
  'bench',
  'workspace',
];

/** The slowest first. No test of these parts may depend on a real clock, or set a short time limit of its own. */
const inBackground = [
  'cluster-node',
  'simulation',
  'lsm-storage-core',
  'hash-ring',
  'figures',
  'gossip',
  'quorum',
  'wire',
  'anti-entropy',
  'autoscaler',
];

/**
 * Folders below `src` that run as parts of their own. The part with the project's name has all other files. Split a
 * project only if it would run alone at the end: each part loads and optimises the same code again.
 *
 * @type {Record<string, Record<string, readonly string[]>>}
 */
const folderParts = {
  'test-e2e': {
    machines: ['containers', 'network-hosts'],
    faults: ['faults', 'fuzz', 'kill', 'split', 'upgrade'],
    packages: ['packages', 'stored-data'],
  },
  'lsm-storage': { core: ['core'] },
};

/**
 * @param {readonly import('./places.mjs').Project[]} projects
 * @param {(folder: string) => string[]} [filesOf] selects files of a project, relative to its folder; default: all files run
 * @returns {Part[]} in the order in which they start
 */
export function planParts(projects, filesOf) {
  const order = [...withRealClocks, ...inBackground];
  const rank = (/** @type {Part} */ { name }) => (order.includes(name) ? order.indexOf(name) : order.length);
  return projects
    .flatMap((project) => splitByFolders(project, filesOf?.(project.folder)))
    .sort((a, b) => rank(a) - rank(b));
}

/**
 * @param {import('./places.mjs').Project} project
 * @param {readonly string[]} [files]
 * @returns {Part[]}
 */
function splitByFolders({ name: project, folder }, files) {
  const parts = Object.entries(folderParts[project] ?? {});
  /** @type {(name: string, filter: readonly string[]) => Part} */
  const part = (name, filter) => ({ name, folder, filter, isBackground: inBackground.includes(name) });
  if (files !== undefined) {
    const nameOf = (/** @type {string} */ file) => {
      const [name] = parts.find(([, folders]) => folders.some((each) => file.startsWith(`src/${each}/`))) ?? [];
      return name === undefined ? project : `${project}-${name}`;
    };
    const filesIn = (/** @type {string} */ name) => files.filter((file) => nameOf(file) === name);
    return [...new Set(files.map(nameOf))].map((name) => part(name, filesIn(name)));
  }
  const others = parts.flatMap(([, folders]) => folders.map((each) => `--exclude=src/${each}/**`));
  const only = (/** @type {readonly string[]} */ folders) => folders.map((each) => `src/${each}/`);
  return [part(project, others), ...parts.map(([name, folders]) => part(`${project}-${name}`, only(folders)))];
}

/**
 * A part in the background may use all processors but one, because it is often the last to end. Half of the memory stays for the tests
 * with real clocks, and for lint.
 *
 * @template Result
 * @param {readonly Part[]} parts started in this order
 * @param {(part: Part, workers: number) => Promise<Result>} run
 * @param {{ processors: number, memoryBytes: number }} machine
 * @returns {Promise<Result[]>}
 */
export async function runParts(parts, run, { processors, memoryBytes } = thisMachine()) {
  /** @type {Result[]} */
  const results = [];
  /** @type {(isBackground: boolean, lanes: number, workers: number) => Promise<unknown>} */
  const runQueue = (isBackground, lanes, workers) => {
    const waiting = parts.filter((part) => part.isBackground === isBackground).values();
    const lane = async () => {
      for (const part of waiting) results.push(await run(part, workers));
    };
    return Promise.all(Array.from({ length: lanes }, lane));
  };
  const backgroundLanes = Math.min(processors, 2);
  const workersInMemory = Math.floor(memoryBytes / 2 / workerBytes / backgroundLanes);
  const workers = Math.max(1, Math.min(processors - 1, workersInMemory));
  await Promise.all([runQueue(false, Math.min(processors + 1, 4), 1), runQueue(true, backgroundLanes, workers)]);
  return results;
}

/** In a container, only the limit of its memory counts. */
function thisMachine() {
  return {
    processors: availableParallelism(),
    memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Infinity),
  };
}
