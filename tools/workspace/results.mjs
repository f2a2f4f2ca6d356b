/**
 * Turns the reports of the tools into one count of passed, failed and skipped. A check that did not run has not passed.
 */

/**
 * @typedef {object} Failure
 * @property {string} name
 * @property {string} output what a person needs to see of it; empty when a failure before it shows it too
 */

/**
 * @typedef {object} Results
 * @property {number} passed
 * @property {readonly Failure[]} failures
 * @property {readonly string[]} skipped names; a name says in parentheses what its test lacks: `(needs curl)`
 */

/**
 * One check that passes or fails as a whole.
 *
 * @param {string} name
 * @param {number} code the exit code of the tool
 * @param {string} output
 * @returns {Results}
 */
export function readCheck(name, code, output) {
  return code === 0
    ? { passed: 1, failures: [], skipped: [] }
    : { passed: 0, failures: [{ name, output: lastLines(output) }], skipped: [] };
}

/**
 * @typedef {object} VitestReport what Vitest's json reporter writes, as far as it is read here
 * @property {{ name: string, status: string, assertionResults: VitestTest[] }[]} testResults
 */

/**
 * @typedef {object} VitestTest
 * @property {string} fullName
 * @property {string} status
 * @property {string[]} [tags]
 * @property {{ isLeftOut?: boolean, warning?: string }} [meta] `isLeftOut` is true for a test that is left to CI or to the soak
 */

/**
 * @param {string} project
 * @param {VitestReport | undefined} report undefined when Vitest wrote none
 * @param {number} code Vitest's exit code
 * @param {string} output Vitest's whole output
 * @param {boolean} [isLongOnly] true if Vitest was told to skip the tests without the tag `thorough`
 * @returns {Results}
 */
export function readVitestResults(project, report, code, output, isLongOnly = false) {
  const files = report?.testResults ?? [];
  const found = files.flatMap((file) => file.assertionResults);
  const tests = found.filter((test) => test.meta?.isLeftOut !== true && (!isLongOnly || isLong(test)));
  const passed = tests.filter(({ status }) => status === 'passed').length;
  const failures = tests
    .filter(({ status }) => status === 'failed')
    .map((test) => ({ name: `${project}: ${test.fullName}`, output: '' }));
  for (const file of files.filter(
    ({ status, assertionResults }) => status === 'failed' && assertionResults.length === 0,
  )) {
    failures.push({ name: `${project}: ${file.name}`, output: '' });
  }
  // Vitest's own report shows the difference and the line, once for all tests that failed alike.
  const [first] = failures;
  if (first !== undefined) failures[0] = { ...first, output: explanation(output) };
  const known = new Set(['passed', 'failed']);
  for (const { fullName } of found.filter(({ meta, status }) => meta?.isLeftOut === true && known.has(status))) {
    failures.push({ name: `${project}: ${fullName}`, output: 'the test ran, although its tag leaves it out' });
  }
  const skipped = tests.filter(({ status }) => !known.has(status)).map(({ fullName }) => `${project}: ${fullName}`);
  if (failures.length === 0 && (code !== 0 || found.length === 0)) {
    // No test file, an error outside every test, a crash: there is no failed test to name.
    const name = found.length === 0 ? `${project}: no test ran` : `${project}: ended with code ${code}`;
    failures.push({ name, output: lastLines(output) });
  }
  return { passed, failures, skipped };
}

/** @param {VitestTest} test */
function isLong({ tags = [] }) {
  return tags.includes('thorough') && !tags.includes('soak');
}

/**
 * @param {VitestReport | undefined} report
 * @returns {Record<string, number>} how many long tests each file has, whether they ran or not
 */
export function countLongTests(report) {
  const counts = (report?.testResults ?? []).map(({ name, assertionResults }) => ({
    name,
    count: assertionResults.filter(isLong).length,
  }));
  return Object.fromEntries(counts.filter(({ count }) => count > 0).map(({ name, count }) => [name, count]));
}

/** @typedef {Results & { longTests: Record<string, number> }} RunResults what one run of `npm test` saves */

/**
 * The result of the quick and the long run in CI. A skipped test fails it, and so does a test that the quick run left out and the long run did not find.
 *
 * @param {RunResults | undefined} quick undefined if the run ended without saving its results
 * @param {RunResults | undefined} long the same
 * @returns {Results}
 */
export function sumBothRuns(quick, long) {
  const unfinished = (/** @type {string} */ command) => readCheck(`${command} ended without results`, 1, '');
  const lost = Object.entries((long && quick?.longTests) ?? {})
    .filter(([file, count]) => (long?.longTests[file] ?? 0) < count)
    .map(([file]) => readCheck(`${file} has long tests that neither run has started`, 1, ''));
  return sumResults([quick ?? unfinished('npm test'), long ?? unfinished('npm test -- --long'), ...lost], true);
}

/**
 * What a run adds to the result of CI that repeats tests with less: without root and tools, or with one loopback address. It may skip
 * the tests that say what they need. The quick and the long run must have them.
 *
 * @param {string} label
 * @param {Results | undefined} results undefined if the run ended without saving them
 * @returns {Results}
 */
export function readRepeatedRun(label, results) {
  const { passed, failures, skipped } = results ?? readCheck('npm test ended without results', 1, '');
  const all = sumResults([{ passed, failures, skipped: skipped.filter((name) => !need.test(name)) }], true);
  return { ...all, failures: all.failures.map(({ name, output }) => ({ name: `${label}: ${name}`, output })) };
}

/** A full name may list two needs: the suite's, then the test's. The test's is the more exact one. */
const need = /.*\((needs [^()]+)\)/;

/**
 * @param {readonly Results[]} all
 * @param {boolean} skipsFail a skipped test counts as failed: where everything needed is there, nothing may be skipped
 * @returns {Results}
 */
export function sumResults(all, skipsFail) {
  const skipped = all.flatMap((results) => results.skipped);
  const failures = all.flatMap((results) => results.failures);
  const passed = all.reduce((sum, results) => sum + results.passed, 0);
  if (!skipsFail) return { passed, failures, skipped };
  return {
    passed,
    failures: [...failures, ...skipped.map((name) => ({ name, output: 'it was skipped' }))],
    skipped: [],
  };
}

/**
 * @param {Results} results
 * @returns {string} `12 passed, 0 failed`, and `, 1 skipped` when something was
 */
export function describeCount({ passed, failures, skipped }) {
  const counted = `${passed} passed, ${failures.length} failed`;
  return skipped.length === 0 ? counted : `${counted}, ${skipped.length} skipped`;
}

/**
 * @param {VitestReport | undefined} report
 * @returns {string[]} what tests ask somebody to do, although they have passed
 */
export function describeWarnings(report) {
  const tests = report?.testResults.flatMap((file) => file.assertionResults) ?? [];
  return tests.flatMap(({ meta }) => (meta?.warning === undefined ? [] : [`warning: ${meta.warning}`]));
}

/**
 * @typedef {object} FileTime
 * @property {string} file relative to the root
 * @property {number} ms
 * @property {boolean} [isBackground] true if the time includes waiting for tests with a higher priority
 */

/**
 * @param {readonly FileTime[]} times
 * @param {number} count how many files to list
 * @returns {string[]}
 */
export function describeSlowest(times, count) {
  const slowest = times.toSorted((a, b) => b.ms - a.ms).slice(0, count);
  const rows = slowest.map(
    ({ file, ms, isBackground }) =>
      `${(ms / 1000).toFixed(0).padStart(5)} s  ${file}${isBackground === true ? ' (in the background)' : ''}`,
  );
  return ['the slowest files:', ...rows];
}

/**
 * @param {number} longFiles how many files were left out whole
 * @param {Record<string, number>} longTests of the other files
 * @returns {string[]}
 */
export function describeLeftOut(longFiles, longTests) {
  const count = Object.values(longTests).reduce((sum, each) => sum + each, 0);
  return [
    `left out ${longFiles} slow test files and ${count} further tests: most real processes, browsers, packaging, upgrades and planted bugs`,
    'CI runs them, except those of the soak, with: npm test -- --long',
  ];
}

/**
 * The end of `npm test`. Failures come last, so that they are on the screen when it ends.
 *
 * @param {Results} results
 * @returns {string[]}
 */
export function describeResults(results) {
  const { failures, skipped } = results;
  return [
    ...describeSkips(skipped),
    ...failures.filter(({ output }) => output !== '').map(({ name, output }) => `\n✗ ${name}\n${output}`),
    ...(failures.length > 0 ? [''] : []),
    ...failures.map(({ name }) => `failed: ${name}`),
    describeCount(results),
  ];
}

/**
 * One line for each thing that the machine lacks. A test that does not say what it needs is listed by its name.
 *
 * @param {readonly string[]} names
 */
function describeSkips(names) {
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const name of names) {
    const reason = need.exec(name)?.[1] ?? name;
    counts.set(reason, (counts.get(reason) ?? 0) + 1);
  }
  return [...counts].sort((a, b) => b[1] - a[1]).map(([reason, count]) => `skipped ${count}: ${reason}`);
}

/** @param {string} output Vitest's whole output */
function explanation(output) {
  const from = output.search(/^.*⎯ Failed (Tests|Suites) /m);
  const to = output.search(/^ *Test Files /m);
  return from < 0 || to < from ? lastLines(output) : output.slice(from, to).trim();
}

/** @param {string} output */
function lastLines(output) {
  return output.trim().split('\n').slice(-60).join('\n');
}
