/** Keeps the results of the quick and of the long run, so that CI can end with one count for both. */
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readJson, scratch } from './places.mjs';
import { describeResults, sumBothRuns } from './results.mjs';

/** @typedef {'quick' | 'long' | 'all'} Selection which tests a run of `npm test` has */

/** @param {Selection} selection */
const fileOf = (selection) => join(scratch, `results-${selection}.json`);

/**
 * @param {Selection} selection
 * @param {import('./results.mjs').RunResults} results
 */
export function saveResults(selection, results) {
  writeFileSync(fileOf(selection), JSON.stringify(results));
}

/** @returns {number} the exit code */
export function reportBothRuns() {
  const read = (/** @type {Selection} */ selection) =>
    existsSync(fileOf(selection)) ? readJson(fileOf(selection)) : undefined;
  const total = sumBothRuns(read('quick'), read('long'));
  for (const line of ['', 'both runs together:', ...describeResults(total)]) console.log(line);
  return total.failures.length === 0 ? 0 : 1;
}
