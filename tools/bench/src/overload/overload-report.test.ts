import { describe, expect, it } from 'vitest';
import { judgeOverload, plotOverload, type Row } from './overload-report.ts';
import { findRecovery, type Overload, type Round } from './phases.ts';

const steady: Overload = {
  offeredPerSecond: 4000,
  successesPerSecond: 950,
  leftOutShare: 0,
  succeeded: 8000,
  unknown: 0,
  failed: { BUSY: 24_000 },
  p50Us: 1000,
  p99Us: 9000,
  recoverySeconds: 1,
  processors: { nodes: 1.5, clients: 0.5 },
};
const round: Round = { rates: [800, 1000], baselineRates: [], steps: [], fourTimes: steady, crowd: steady };
const rowOf = (...changes: Partial<Round>[]): Row => ({
  workload: 'put',
  engine: 'ours',
  rounds: changes.map((change) => ({ ...round, ...change })),
});

const belowAim = (row: Row) =>
  judgeOverload([row])
    .filter(({ reached }) => reached !== 'aim')
    .map(({ load, figure, reached }) => `${load} ${figure} ${reached}`);

describe('the targets', () => {
  it.each<[Partial<Overload>, string[]]>([
    [{}, []],
    [{ successesPerSecond: 700 }, ['crowd successes must']],
    [{ successesPerSecond: 690 }, ['crowd successes missed']],
    [{ unknown: 80 }, ['crowd unknown must']],
    [{ unknown: 81 }, ['crowd unknown missed']],
    [{ recoverySeconds: 5 }, ['crowd recovery must']],
    [{ recoverySeconds: undefined }, ['crowd recovery missed']],
  ])('judge a crowd with %j', (change, expected) => {
    expect(belowAim(rowOf({ crowd: { ...steady, ...change } }))).toEqual(expected);
  });

  it('ask transactions for half of the best rate', () => {
    const crowd = { ...steady, successesPerSecond: 500 };
    expect(belowAim({ ...rowOf({ crowd }), workload: 'transaction' })).toEqual(['crowd successes must']);
  });

  it('take the best rate from the baseline only if it is faster', () => {
    expect(belowAim(rowOf({ baselineRates: [2000] }))).toEqual([
      'fourTimes successes missed',
      'crowd successes missed',
    ]);
    expect(judgeOverload([rowOf({ baselineRates: [500] })])[0]?.measured).toBe(0.95);
  });

  it('compare the phases of one round, so that a change of speed between rounds does not count', () => {
    const slow = { ...steady, successesPerSecond: 475 };
    const slowRound = { rates: [400, 500], fourTimes: slow, crowd: slow };
    expect(belowAim(rowOf({}, slowRound, { fourTimes: slow }))).toEqual([]);
  });

  it('are missed if most rounds miss them, and count the unknown outcomes of all rounds', () => {
    const bad = { crowd: { ...steady, successesPerSecond: 600, recoverySeconds: undefined } };
    expect(belowAim(rowOf(bad, {}, bad))).toEqual(['crowd successes missed', 'crowd recovery missed']);
    expect(belowAim(rowOf({}, { crowd: { ...steady, unknown: 241 } }, {}))).toEqual(['crowd unknown missed']);
  });
});

describe('the recovery', () => {
  const calm = { ...steady, offeredPerSecond: 200, succeeded: 100 };
  const slow = { ...calm, p50Us: 2100 };

  it('ends at the first of three calm windows in a row', () => {
    expect(findRecovery([slow, calm, slow, calm, calm, calm], 1000)).toBe(1.5);
    expect(findRecovery([slow, calm, calm], 1000)).toBeUndefined();
  });

  it('is not shortened by a flush that made the earlier step slow', () => {
    const backlog = { ...calm, p50Us: 100_000 };
    expect(findRecovery([backlog, backlog, calm, calm, calm], 400_000)).toBe(1);
  });

  it.each([{ succeeded: 80 }, { leftOutShare: 0.2 }])('goes on while calls are quick but %j', (change) => {
    expect(findRecovery([{ ...calm, ...change }, calm, calm, calm], 1000)).toBe(0.5);
  });
});

it('the plot has a line for each system, up to the load that was offered and up to the crowd', () => {
  const etcd: Row = {
    ...rowOf({ fourTimes: { ...steady, offeredPerSecond: 2000, successesPerSecond: 500 } }),
    engine: 'etcd',
  };
  const svg = plotOverload([rowOf({}), etcd], { callers: 4000 });
  expect(svg).toContain('<polyline class="ours" points="70,220 270,97"/>');
  expect(svg).toContain('<polyline class="etcd" points="70,220 170,155"/>');
  expect(svg).toContain('<polyline class="ours" points="372,116 383,90 570,97"/>');
});
