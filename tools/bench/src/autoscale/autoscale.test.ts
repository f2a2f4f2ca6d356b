import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { addToWeek, plotWeek, type Week } from './autoscale-report.ts';
import { autoscaleSuite } from './autoscale-suite.ts';
import { cases, hour, isBetween } from './cases.ts';
import { runModel } from './model-run.ts';
import { type Must, missesOf, musts } from './musts.ts';

const big = { gb: 200, zones: 3 };
const isBig = ({ gb, zones }: Must) => gb === big.gb && zones === big.zones;
const check = (must: Must) => expect(missesOf(must, runModel(cases[must.name], must))).toEqual([]);

describe('the autoscaler meets the limits', () => {
  it.each(musts.filter(isBig))('of $name with big data in three zones', { tags: 'thorough' }, check);
  it.each(musts.filter((must) => !isBig(must)))('of $name with $gb GB in $zones zones', { tags: 'soak' }, check);
});

it('the floor survives new leaders, and the next morning has no overload', { tags: 'thorough' }, () => {
  const outcome = runModel({ ...cases.opening, days: 1.5 }, { ...big, leaderSeconds: 3 * hour });
  expect(outcome).toMatchObject({
    afterFirstDay: 0,
    leaves: expect.toSatisfy((leaves: number) => leaves > 6) as number,
  });
});

it('a leave is cancelled when the load returns', () => {
  const returns = (time: number) => (isBetween(time, 0, 1.88) ? 0.3 : 1.7);
  const outcome = runModel({ days: 0.1, nodes: 6, load: returns }, big);
  expect(outcome).toMatchObject({ leaves: 1, cancelledLeaves: 1, joins: 0, overloadMinutes: 0 });
});

it('a figure above its limit is a miss', () => {
  const outcome = runModel({ days: 0.01, load: () => 4 }, big);
  const must = { ...big, name: 'step', limits: { overloadMinutes: 14, leaves: 0 } } as const;
  expect(missesOf(must, outcome)).toEqual(['overloadMinutes is 14.33, above 14']);
});

describe('a trace', () => {
  function runsOf(text: string) {
    const folder = mkdtempSync(join(tmpdir(), 'kv-trace-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, 'trace'), text);
    return autoscaleSuite.commandLine.parse(['--trace', join(folder, 'trace')])!.runs;
  }

  it('has one load for each minute, and is plotted by quarters of an hour', () => {
    const [run] = runsOf(`${'0.3\r\n'.repeat(15)}${'9\n'.repeat(15)}`);
    const week: Week = { title: 'trace', quarters: [] };
    runModel(run!.case, run!, (moment) => addToWeek(week, moment));
    expect(week.quarters).toEqual([
      [expect.closeTo(0.3), 3, 0],
      [expect.closeTo(9, 0), 12, expect.closeTo(15)],
    ]);
    expect(plotWeek(week).match(/<polyline/g)).toHaveLength(3);
  });

  it.each(['', '1\n\n2', '1\n-1', 'load\n1'])('is refused if a line is no load: %j', (text) => {
    expect(() => runsOf(text)).toThrow(/^line [12] of .* must be a load of 0 or more/);
  });
});
