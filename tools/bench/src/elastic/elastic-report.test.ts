import { describe, expect, it } from 'vitest';
import { plotElastic } from './elastic-plot.ts';
import { isWhole } from './elastic-report.ts';
import type { RealTime, Round } from './elastic-run.ts';
import { judgeElastic, type Rounds } from './elastic-targets.ts';
import type { Measured } from './test-bed.ts';

function phase(seconds: number, perSecond = 400, p99Ms = 100, cpuUs = 1000): Measured {
  const done = seconds * perSecond;
  const p99Us = p99Ms * 1000;
  const windows = Array.from({ length: seconds / 10 }, () => ({ seconds: 10, done: 10 * perSecond, p99Us }));
  return { seconds, done, failed: {}, p50Us: 1000, p99Us, windows, nodesCpuUs: done * cpuUs, machineShare: 0.5 };
}

function joinOf(joining: Measured, takenCopies = 192): RealTime['join'] {
  const copies = { copies: 192, idealCopies: 192, takenCopies };
  return { joining: { ...joining, ...copies }, leaving: { ...phase(20), ...copies } };
}

const faultless = { failed: {}, lost: 0, staleReads: 0, sloppyMisses: 0 };

function saturationOf(doubling: number): NonNullable<Round['saturation']> {
  const around = { dead: phase(30, 570), before: phase(30, 1000), after: phase(30, 1800) };
  return { ...faultless, ...around, doubling: phase(60, doubling) };
}

const slowEvents: RealTime = {
  perSecond: 400,
  ...faultless,
  steady: phase(30),
  failure: { dead: phase(60), catchingUp: phase(180, 400, 2000) },
  join: joinOf(phase(400, 400, 4000)),
  idleJoin: undefined,
};
const quickEvents: RealTime = {
  ...slowEvents,
  failure: { dead: phase(60), catchingUp: phase(30, 400, 200) },
  join: joinOf(phase(100, 400, 1000), 230),
  idleJoin: joinOf(phase(50, 0)),
};
const slow: Round = { realTime: slowEvents, slowdown: 6, saturation: saturationOf(370) };
const quick: Round = { realTime: quickEvents, slowdown: 6, saturation: saturationOf(800) };

const judged = (rounds: Rounds) =>
  judgeElastic(rounds).map(({ name, baseline, ours, reached }) => [name, baseline, ours, reached]);

describe('the targets', () => {
  it('compare ours with the baseline, and with its own phases', () => {
    expect(judged({ baseline: [slow], ours: [quick] })).toEqual([
      ['time to catch up ÷ time away', 3, 0.5, 'must'],
      ['time of a join ÷ baseline', 1, 0.25, 'must'],
      ['time of a join ÷ idle join', undefined, 2, 'aim'],
      ['throughput with a dead node ÷ three nodes', 0.57, 0.57, 'short of the aim'],
      ['throughput while doubling ÷ three nodes', 0.37, 0.8, 'aim'],
      ['throughput of six nodes ÷ three nodes', 1.8, 1.8, 'aim'],
      ['replicas moved ÷ the fewest that must move', 1, 230 / 192, 'missed'],
    ]);
  });

  it('take the median of the rounds that had the event', () => {
    const ours = [quick, slow, quick, { ...slow, realTime: undefined }];
    expect(judged({ baseline: [], ours })[0]).toEqual(['time to catch up ÷ time away', undefined, 0.5, 'must']);
  });

  it('leave out the ratios to a baseline that was not measured', () => {
    const names = judgeElastic({ baseline: [], ours: [quick] }).map(({ name }) => name);
    expect(names.filter((name) => name.includes('baseline'))).toEqual([]);
  });
});

it.each<[Partial<RealTime>, boolean]>([
  [{ sloppyMisses: 1 }, true],
  [{ failed: { TIMEOUT: 1 } }, false],
  [{ staleReads: 1 }, false],
  [{ lost: 1 }, false],
])('a run with %j is whole: %s', (change, expected) => {
  for (const part of ['realTime', 'saturation'] as const) {
    const ours = [quick, { ...quick, [part]: { ...quick[part], ...change } }];
    expect(isWhole({ rounds: { baseline: [], ours }, failures: [] })).toBe(expected);
  }
});

it('the plot draws the round of median length, and marks its events', () => {
  const onlyFailure = (round: Round): Round => ({
    ...round,
    realTime: { ...round.realTime!, join: undefined },
    saturation: undefined,
  });
  const svg = plotElastic({ baseline: [], ours: [quick, slow, quick].map(onlyFailure) }, { ours: '2' });
  // The axis has 120 s on 280 units, from 70 on.
  const marks = [...svg.matchAll(/class="mark (\w+)" points="(\d+),90 /g)].map(([, kind, x]) => `${kind} ${x}`);
  expect(marks).toEqual(['shared 140', 'shared 280', 'ours 350']);
  expect(svg).toMatch(/class="ours" points="82,90 .* 338,90"/);
});
