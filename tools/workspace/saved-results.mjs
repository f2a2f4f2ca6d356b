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

/** @returns {number} the exit code */
export function reportAllRuns() {
  const read = (/** @type {Run} */ run) => (existsSync(fileOf(run)) ? readJson(fileOf(run)) : undefined);
  const repeated = [
    readRepeatedRun('one loopback address', read('one-loopback')),
    readRepeatedRun('new user', read('new-user')),
  ];
  const total = sumResults([sumBothRuns(read('quick'), read('long')), ...repeated], true);
  for (const line of ['', 'all runs together:', ...describeResults(total)]) console.log(line);
  return total.failures.length === 0 ? 0 : 1;
}
