/** Keeps the results of each run of `npm test`, so that CI can end with one count for all. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readJson, scratch } from './places.mjs';
import { describeResults, readRepeatedRun, sumBothRuns, sumResults } from './results.mjs';

/** @typedef {'quick' | 'long' | 'all'} Selection which tests a run of `npm test` has */

/** @typedef {Selection | 'new-user' | 'one-loopback'} Run `.ci/new-user` brings the results of that run from its copy of the workspace */

/** @param {Run} run */
const fileOf = (run) => join(scratch, `results-${run}.json`);

/**
 * @param {Run} run
 * @param {import('./results.mjs').Results | import('./results.mjs').RunResults} results
 */
export function saveResults(run, results) {
  writeFileSync(fileOf(run), JSON.stringify(results));
}

/**
 * @param {readonly string[]} stages the runs that `.ci/run` has started
 * @returns {number} the exit code
 */
export function reportAllRuns(stages) {
  const total = sumStages(stages, (run) => (existsSync(fileOf(run)) ? readJson(fileOf(run)) : undefined));
  for (const line of ['', 'all runs together:', ...describeResults(total)]) console.log(line);
  return total.failures.length === 0 ? 0 : 1;
}

/**
 * @param {readonly string[]} stages
 * @param {(run: Run) => import('./results.mjs').RunResults | undefined} read gives undefined if the run saved no results
 */
export function sumStages(stages, read) {
  const nothing = { passed: 0, failures: [], skipped: [], longTests: {} };
  const resultsOf = (/** @type {Run} */ run) => (stages.includes(run) ? read(run) : nothing);
  const quick = resultsOf('quick');
  // Only the long run has to start the tests that the quick run left out.
  const expected = stages.includes('long') ? quick : quick && { ...quick, longTests: {} };
  const repeated = [
    readRepeatedRun('one loopback address', resultsOf('one-loopback')),
    readRepeatedRun('new user', resultsOf('new-user')),
  ];
  return sumResults([sumBothRuns(expected, resultsOf('long')), ...repeated], true);
}
