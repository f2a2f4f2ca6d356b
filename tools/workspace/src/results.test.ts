import { describe, expect, it } from 'vitest';
import {
  countLongTests,
  describeCount,
  describeResults,
  describeSlowest,
  describeWarnings,
  readCheck,
  readRepeatedRun,
  readVitestResults,
  sumBothRuns,
  sumResults,
} from '../results.mjs';
import { sumStages } from '../saved-results.mjs';

interface VitestFile {
  name: string;
  status: string;
  assertionResults: { fullName: string; status: string }[];
}

function vitestFile(statuses: readonly string[]): VitestFile {
  const assertionResults = statuses.map((status, index) => ({ fullName: `test ${index}`, status }));
  return { name: '/w/a.test.ts', status: statuses.includes('failed') ? 'failed' : 'passed', assertionResults };
}

/** Shortened from Vitest 4. */
const vitestOutput = `
 ❯ src/a.test.ts (3 tests | 1 failed) 12ms

⎯⎯⎯⎯⎯⎯⎯ Failed Tests 1 ⎯⎯⎯⎯⎯⎯⎯

 FAIL  src/a.test.ts > test 1
AssertionError: expected 1 to be 2
⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯⎯[1/1]⎯

 Test Files  1 failed (1)
      Tests  1 failed (3)
`;

describe('the report of Vitest', () => {
  it('is counted test by test', () => {
    const report = {
      testResults: [vitestFile(['passed', 'failed', 'skipped']), vitestFile(['passed', 'todo', 'pending'])],
    };
    const results = readVitestResults('quorum', report, 1, vitestOutput);
    expect(results).toMatchObject({
      passed: 2,
      failures: [{ name: 'quorum: test 1' }],
      skipped: ['quorum: test 2', 'quorum: test 1', 'quorum: test 2'],
    });
  });

  it('does not count a test that is left to CI', () => {
    const leftOut = { fullName: 'long', status: 'skipped', meta: { isLeftOut: true } };
    const report = { testResults: [vitestFile(['passed']), { ...vitestFile([]), assertionResults: [leftOut] }] };
    expect(readVitestResults('quorum', report, 0, '')).toEqual({ passed: 1, failures: [], skipped: [] });
  });

  it('does not fail a part whose tests are all left to CI', () => {
    const leftOut = { fullName: 'long', status: 'skipped', meta: { isLeftOut: true } };
    const report = { testResults: [{ ...vitestFile([]), assertionResults: [leftOut] }] };
    expect(readVitestResults('quorum', report, 0, '')).toEqual({ passed: 0, failures: [], skipped: [] });
  });

  it('fails if a test ran although it is left to CI', () => {
    const leftOut = { fullName: 'long', status: 'passed', meta: { isLeftOut: true } };
    const report = { testResults: [{ ...vitestFile([]), assertionResults: [leftOut] }] };
    expect(readVitestResults('quorum', report, 0, '')).toMatchObject({
      passed: 0,
      failures: [{ name: 'quorum: long' }],
    });
  });

  it('has the warnings of tests that passed', () => {
    const warned = { fullName: 'bug', status: 'passed', meta: { warning: 'a seed is stale' } };
    const report = { testResults: [vitestFile(['passed']), { ...vitestFile([]), assertionResults: [warned] }] };
    expect(describeWarnings(report)).toEqual(['warning: a seed is stale']);
  });

  it('shows what Vitest said about the failures, once', () => {
    const { failures } = readVitestResults('q', { testResults: [vitestFile(['failed', 'failed'])] }, 1, vitestOutput);
    expect(failures.map(({ name }) => name)).toEqual(['q: test 0', 'q: test 1']);
    expect(failures[0]?.output).toMatch(/^⎯+ Failed Tests 1 [^]*expected 1 to be 2[^]*\[1\/1\]⎯$/);
    expect(failures[1]?.output).toBe('');
  });

  it('names a file that could not be loaded as one failure', () => {
    const broken = { ...vitestFile([]), status: 'failed' };
    const report = { testResults: [broken, vitestFile(['passed'])] };
    const results = readVitestResults('quorum', report, 1, 'Cannot find module');
    expect(results).toEqual({
      passed: 1,
      failures: [{ name: 'quorum: /w/a.test.ts', output: 'Cannot find module' }],
      skipped: [],
    });
  });

  it.each([
    ['no report', undefined, 1],
    ['no test file', { testResults: [] }, 1],
    ['no test in any file, though Vitest exits with 0', { testResults: [vitestFile([])] }, 0],
  ])('is a failure when there is %s', (_what, report, code) => {
    const { passed, failures } = readVitestResults('quorum', report, code, 'No test files found');
    expect(passed).toBe(0);
    expect(failures).toEqual([{ name: 'quorum: no test ran', output: 'No test files found' }]);
  });

  it('is a failure when every test passed but Vitest did not, as after an error outside every test', () => {
    const results = readVitestResults('quorum', { testResults: [vitestFile(['passed'])] }, 1, 'Unhandled Rejection');
    expect(results.failures).toEqual([{ name: 'quorum: ended with code 1', output: 'Unhandled Rejection' }]);
  });
});

describe('the count', () => {
  const some = { passed: 3, failures: [{ name: 'a', output: '' }], skipped: ['b'] };

  it('adds up, and names skipped tests only when there are any', () => {
    const total = sumResults([some, readCheck('format', 0, ''), readCheck('references', 1, 'out of sync')], false);
    expect(describeCount(total)).toBe('4 passed, 2 failed, 1 skipped');
    expect(describeCount(readCheck('format', 0, ''))).toBe('1 passed, 0 failed');
  });

  it('has no skipped tests where nothing may be skipped: they have failed', () => {
    const total = sumResults([some], true);
    expect(describeCount(total)).toBe('3 passed, 2 failed');
    expect(total.failures.at(-1)).toEqual({ name: 'b', output: 'it was skipped' });
  });
});

describe('the quick and the long run', () => {
  // Through names, or the scripts would take this file for one with such tests.
  const [thorough, soak] = ['thorough', 'soak'];
  const assertionResults = [
    { fullName: 'quick', status: 'skipped', tags: [] },
    { fullName: 'long', status: 'passed', tags: [thorough] },
    { fullName: 'long (needs root)', status: 'skipped', tags: [thorough] },
    { fullName: 'soak', status: 'skipped', tags: [thorough, soak], meta: { isLeftOut: true } },
  ];
  const report = { testResults: [{ ...vitestFile([]), assertionResults }] };
  const run = { passed: 2, failures: [], skipped: [], longTests: countLongTests(report) };

  it('the long run does not count the quick tests of its files as skipped', () => {
    expect(readVitestResults('q', report, 0, '', true)).toEqual({
      passed: 1,
      failures: [],
      skipped: ['q: long (needs root)'],
    });
  });

  it('have one count', () => {
    expect(describeCount(sumBothRuns(run, { ...run, passed: 3 }))).toBe('5 passed, 0 failed');
  });

  it.each([
    ['a', { ...run, skipped: ['a'] }, run],
    ['b', run, { ...run, failures: [{ name: 'b', output: '' }] }],
    ['npm test ended without results', undefined, run],
    ['npm test -- --long ended without results', run, undefined],
    ['/w/a.test.ts has long tests that neither run has started', run, { ...run, longTests: { '/w/a.test.ts': 1 } }],
  ])('fail together with: %s', (name, quick, long) => {
    expect(sumBothRuns(quick, long).failures).toMatchObject([{ name }]);
  });
});

describe('the stages of CI', () => {
  const saved = {
    quick: { passed: 2, failures: [], skipped: [], longTests: { '/w/a.test.ts': 1 } },
    long: { passed: 3, failures: [], skipped: [], longTests: {} },
  };

  it.each([
    [['quick'], 2, []],
    [['long'], 3, []],
    [['quick', 'long'], 5, ['/w/a.test.ts has long tests that neither run has started']],
    [['long', 'new-user'], 3, ['new user: npm test ended without results']],
  ])('count only the runs of %j', (stages, passed, names) => {
    const total = sumStages(stages, (run) => (run === 'quick' || run === 'long' ? saved[run] : undefined));
    expect(total).toMatchObject({ passed, failures: names.map((name) => ({ name })) });
  });
});

describe('the run as a new user', () => {
  const run = { passed: 2, failures: [], skipped: [] };

  it('may skip a test that says what it needs', () => {
    expect(describeCount(readRepeatedRun('new user', { ...run, skipped: ['a (needs root) b'] }))).toBe(
      '2 passed, 0 failed',
    );
  });

  it.each([
    ['a', { ...run, failures: [{ name: 'a', output: '' }] }],
    ['b', { ...run, skipped: ['b'] }],
    ['npm test ended without results', undefined],
  ])('fails with: %s', (name, results) => {
    expect(readRepeatedRun('new user', results).failures).toMatchObject([{ name: `new user: ${name}` }]);
  });
});

it('the report sums up skips by what is missing, and ends with the failures and the count', () => {
  const skipped = ['cli: odd', 'node: a (needs root) b', 'e2e: c (needs curl)', '(needs curl) d (needs root)'];
  expect(describeResults({ passed: 3, failures: [{ name: 'x', output: 'expected 1' }], skipped })).toEqual([
    'skipped 2: needs root',
    'skipped 1: cli: odd',
    'skipped 1: needs curl',
    '\n✗ x\nexpected 1',
    '',
    'failed: x',
    '3 passed, 1 failed, 4 skipped',
  ]);
});

it('lists the slowest files, the slowest first', () => {
  const times = Array.from({ length: 30 }, (_, at) => ({
    file: `${at}.test.ts`,
    ms: at * 1000,
    isBackground: at === 29,
  }));
  const lines = describeSlowest(times, 20);
  expect(lines.slice(0, 3)).toEqual([
    'the slowest files:',
    '   29 s  29.test.ts (in the background)',
    '   28 s  28.test.ts',
  ]);
  expect(lines.at(-1)).toBe('   10 s  10.test.ts');
});
