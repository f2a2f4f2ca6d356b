import { describe, expect, it } from 'vitest';
import { plotElastic } from './elastic-plot.ts';
import { combineReports, type ElasticReport, isWhole } from './elastic-report.ts';
import type { Round } from './elastic-run.ts';
import { judgeElastic, type Rounds } from './elastic-targets.ts';
import type { Measured } from './test-bed.ts';

function phase(seconds: number, perSecond = 400, p99Ms = 100, cpuUs = 1000): Measured {
  const done = seconds * perSecond;
  const p99Us = p99Ms * 1000;
  const windows = Array.from({ length: seconds / 10 }, () => ({ seconds: 10, done: 10 * perSecond, p99Us }));
  return { seconds, done, failed: {}, p50Us: 1000, p99Us, windows, nodesCpuUs: done * cpuUs, clientCpuUs: done };
}

function joinOf(joining: Measured, takenCopies = 192): Round['join'] {
  const copies = { copies: 192, idealCopies: 192, takenCopies };
  return { joining: { ...joining, ...copies }, leaving: { ...phase(20), ...copies } };
}

function doublingOf(firstMinute: number): Round['doubling'] {
  return {
    before: phase(30, 1000),
    firstMinute: phase(60, firstMinute),
    restOfJoin: phase(0),
    joinSeconds: 50,
  };
}

const slow: Round = {
  perSecond: 400,
  coresPerNode: 0.25,
  failed: {},
  lost: 0,
  staleReads: 0,
  sloppyMisses: 0,
  costs: { gets: phase(10, 400, 100, 200), puts: phase(10) },
  steady: phase(30),
  failure: { dead: phase(60), catchingUp: phase(180, 400, 2000) },
  join: joinOf(phase(400, 400, 4000)),
  idleJoin: undefined,
  doubling: doublingOf(370),
};

const quick: Round = {
  ...slow,
  costs: { gets: phase(10, 400, 100, 100), puts: phase(10, 400, 100, 1200) },
  failure: { dead: phase(60), catchingUp: phase(30, 400, 200) },
  join: joinOf(phase(100, 400, 1000), 230),
  idleJoin: joinOf(phase(50, 0)),
  doubling: doublingOf(800),
};

const judged = (rounds: Rounds) =>
  judgeElastic(rounds).map(({ name, baseline, ours, reached }) => [name, baseline, ours, reached]);

describe('the targets', () => {
  it('compare ours with the baseline, and with its own phases', () => {
    expect(judged({ baseline: [slow], ours: [quick] })).toEqual([
      ['time to catch up ÷ time away', 3, 0.5, 'must'],
      ['time of a join ÷ baseline', 1, 0.25, 'must'],
      ['time of a join ÷ idle join', undefined, 2, 'aim'],
      ['p99 while catching up ÷ baseline', 1, 0.1, 'must'],
      ['p99 while catching up ÷ no event', 20, 2, 'aim'],
      ['p99 while joining ÷ baseline', 1, 0.25, 'must'],
      ['p99 while joining ÷ no event', 40, 10, 'short of the aim'],
      ['throughput in the first minute of doubling ÷ before', 0.37, 0.8, 'aim'],
      ['CPU time of a get ÷ baseline', 1, 0.5, 'aim'],
      ['CPU time of a put ÷ baseline', 1, 1.2, 'missed'],
      ['minutes to join and to leave', 7, 2, 'aim'],
      ['replicas moved ÷ the fewest that must move', 1, 230 / 192, 'missed'],
    ]);
  });

  it('take the median of the rounds that had the event', () => {
    const ours = [quick, slow, quick, { ...slow, failure: undefined }];
    expect(judged({ baseline: [], ours })[0]).toEqual(['time to catch up ÷ time away', undefined, 0.5, 'must']);
  });

  it('leave out the ratios to a baseline that was not measured', () => {
    const names = judgeElastic({ baseline: [], ours: [quick] }).map(({ name }) => name);
    expect(names.filter((name) => name.includes('baseline'))).toEqual([]);
  });
});

it.each<[Partial<Round>, boolean]>([
  [{ sloppyMisses: 1 }, true],
  [{ failed: { TIMEOUT: 1 } }, false],
  [{ staleReads: 1 }, false],
  [{ lost: 1 }, false],
])('a run with %j is whole: %s', (change, expected) => {
  expect(isWhole({ rounds: { baseline: [], ours: [quick, { ...quick, ...change }] }, failures: [] })).toBe(expected);
});

describe('saved reports', () => {
  const reportOf = (rounds: Partial<Rounds>, versions: ElasticReport['versions']) =>
    ({
      values: 65_536,
      valueBytes: 10_240,
      rounds: { baseline: [], ours: [], ...rounds },
      failures: [],
      versions,
    }) as Partial<ElasticReport> as ElasticReport;
  const ofBaseline = reportOf({ baseline: [slow] }, { baseline: '1' });

  it('combine their rounds and versions', () => {
    const combined = combineReports([ofBaseline, reportOf({ ours: [quick] }, { ours: '2' }), ofBaseline]);
    expect(combined.rounds).toEqual({ baseline: [slow, slow], ours: [quick] });
    expect(combined.versions).toEqual({ baseline: '1', ours: '2' });
  });

  it.each([{ perSecond: 401 }, { coresPerNode: undefined }])('do not combine if one has %j', (change) => {
    const other = reportOf({ ours: [{ ...quick, ...change }] }, {});
    expect(() => combineReports([ofBaseline, other])).toThrow('the reports differ');
  });
});

it('the plot draws the round of median length, and marks its events', () => {
  const onlyFailure = (round: Round): Round => ({ ...round, join: undefined, doubling: undefined });
  const svg = plotElastic({ baseline: [], ours: [quick, slow, quick].map(onlyFailure) }, { ours: '2' });
  // The axis has 120 s on 280 units, from 70 on.
  const marks = [...svg.matchAll(/class="mark (\w+)" points="(\d+),90 /g)].map(([, kind, x]) => `${kind} ${x}`);
  expect(marks).toEqual(['shared 140', 'shared 280', 'ours 350']);
  expect(svg).toMatch(/class="ours" points="82,90 .* 338,90"/);
});
