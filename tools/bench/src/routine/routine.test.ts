import { describe, expect, it } from 'vitest';
import type { EventName } from './routine-events.ts';
import { describeRoutine, judgeRoutine, type RoutineReport, type Row } from './routine-report.ts';
import { routineSuite } from './routine-suite.ts';

function rowOf(round: number, event: EventName, p99Ms: number, more: Partial<Row> = {}): Row {
  return { engine: 'ours', round, event, p99Ms, seconds: 10, lateShare: 0, nodeCores: 1.5, failed: {}, ...more };
}

function reportOf(rows: readonly Row[]): RoutineReport {
  const setting = { platform: { memoryBytes: 0 }, versions: {}, startedAt: '2027-01-01', perSecond: 500, documents: 1 };
  return { ...setting, rows, failures: [], targets: judgeRoutine(rows) } as unknown as RoutineReport;
}

const textOf = (rows: readonly Row[]) => describeRoutine(reportOf(rows)).join('\n').replace(/ +/g, ' ');
const judged = (rows: readonly Row[]) =>
  judgeRoutine(rows).map(({ workload, measured, reached }) => `${workload} ${measured} ${reached}`);

describe('the report of routine', () => {
  const calm = [rowOf(1, 'calm', 5), rowOf(2, 'calm', 10), rowOf(3, 'calm', 20)];
  const leaves = [rowOf(1, 'leave', 40), rowOf(2, 'leave', 20), rowOf(3, 'leave', 60, { seconds: 30 })];

  it('allows each event three times the p99 in calm, and aims at twice', () => {
    const events = [rowOf(1, 'backup', 10), rowOf(1, 'catch-up', 15), rowOf(1, 'join', 11), rowOf(1, 'leave', 16)];
    const expected = ['backup 2 aim', 'catch-up 3 must', 'join 2.2 must', 'leave 3.2 missed'];
    expect(judged([...calm, ...events])).toEqual(expected);
  });

  it('divides by the calm of the same round, and shows the medians', () => {
    const text = textOf([...calm, ...leaves]);
    expect(text).toContain('| leave | 40.0 (20.0 to 60.0) | 3.00 (2.00 to 8.00) | 10.0 (10.0 to 30.0) |');
    expect(text).toContain('keep a main thread 50.0 % busy');
  });

  it('leaves out an event whose threads were late, and does not call the run whole', () => {
    const rows = [...calm, ...leaves.with(0, rowOf(1, 'leave', 40, { lateShare: 0.03 }))];
    expect(judged(rows)).toEqual(['leave 2.5 must']);
    expect(textOf(rows)).toContain('Void (ours, round 1, leave): 3.0 % of the turns were late');
    expect([rows, calm].map((each) => routineSuite.isWhole?.(reportOf(each)))).toEqual([false, true]);
  });

  it('does not judge an event that hardly outlasts its first second', () => {
    const rows = [...calm, rowOf(1, 'leave', 5, { seconds: 1.1 })];
    expect(judged(rows)).toEqual([]);
    expect(textOf(rows)).toContain('it took less than 2 s');
  });

  it('judges no event against a void calm', () => {
    const rows = [rowOf(1, 'calm', 50, { lateShare: 0.5 }), rowOf(1, 'join', 20)];
    expect(judged(rows)).toEqual([]);
    expect(textOf(rows)).toContain('| join | 20.0 | void | 10.0 |');
  });

  it('compares with the baseline, and judges only ours', () => {
    const baseline = { engine: 'baseline', seconds: 5 } as const;
    const rows = [...calm, ...leaves, rowOf(1, 'calm', 4, baseline), rowOf(1, 'leave', 160, baseline)];
    expect(textOf(rows)).toContain('| leave | 0.25 | 2.00 |');
    expect(judged(rows)).toEqual(['leave 3 must']);
  });

  it('names the failed calls', () => {
    const rows = [rowOf(2, 'join', 9, { failed: { TIMEOUT: 3 } })];
    expect(textOf(rows)).toContain('Failed calls: 3 × TIMEOUT (ours, round 2, join).');
  });
});

it('routine always begins with calm, and keeps the order of its events', () => {
  expect(routineSuite.commandLine.parse(['--event', 'leave,backup'])?.events).toEqual(['calm', 'backup', 'leave']);
});

it('routine refuses clocks that are not slower', () => {
  expect(() => routineSuite.commandLine.parse(['--slowdown', '1'])).toThrow('--slowdown must be at least 2');
});
