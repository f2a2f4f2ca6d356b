/** The tables and the targets of the suite `routine`. */
import { median } from '../measurement/median.ts';
import { readDelayMs } from '../measurement/slow-disk.ts';
import { describeMachine, type Run } from '../report/describe.ts';
import { formatNumber, formatRounds, markdownTable } from '../report/formatting.ts';
import { describeTargets, judge, type TargetResult } from '../report/targets.ts';
import { type EventName, eventNames } from './routine-events.ts';
import { type Measured, memoryBudgetMib } from './routine-run.ts';

export type Engine = 'ours' | 'baseline';

export interface Row extends Measured {
  readonly engine: Engine;
  readonly round: number;
}

export interface RoutineReport extends Run {
  readonly suite: 'routine';
  readonly perSecond: number;
  readonly documents: number;
  readonly slowdown: number;
  readonly rows: readonly Row[];
  /** A sentence for each round that could not be finished. */
  readonly failures: readonly string[];
  readonly targets: readonly TargetResult[];
}

/** More late turns than this would decide a p99. */
const mostLateShare = 0.02;
/** A shorter event has too few calls after its first second. */
const leastSeconds = 2;

const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;

/** Returns why a row counts for no figure, if it does not. */
function whyVoid({ lateShare, seconds }: Row): string | undefined {
  if (lateShare > mostLateShare) return `${percent(lateShare)} of the turns were late, so raise --slowdown`;
  return seconds < leastSeconds ? `it took less than ${leastSeconds} s, so make it larger` : undefined;
}

export const isVoid = (row: Row): boolean => whyVoid(row) !== undefined;

const nameOf = ({ engine, round, event }: Row): string => `${engine}, round ${round}, ${event}`;

const roundsOf = (rows: readonly Row[], engine: Engine, event: EventName): Row[] =>
  rows.filter((row) => row.engine === engine && row.event === event && !isVoid(row));

/** Each ratio is calculated within a round, because the speed of a machine drifts. */
function ratios(dividends: readonly Row[], divisors: readonly Row[], figure: 'p99Ms' | 'seconds'): number[] {
  return dividends.flatMap((row) =>
    divisors.filter(({ round }) => round === row.round).map((divisor) => row[figure] / divisor[figure]),
  );
}

const ratiosToCalm = (rows: readonly Row[], engine: Engine, event: EventName): number[] =>
  ratios(roundsOf(rows, engine, event), roundsOf(rows, engine, 'calm'), 'p99Ms');

export function judgeRoutine(rows: readonly Row[]): TargetResult[] {
  const judged = eventNames.filter((event) => event !== 'calm');
  const targets = judged.map((workload) => ({ workload, must: 3, aim: 2, unit: '×' }));
  return judge(targets, ({ workload }) => median(ratiosToCalm(rows, 'ours', workload)));
}

/** One line, which shows a result while the run continues. */
export function describeRow(row: Row): string {
  const figures = `${formatNumber(row.seconds)} s, p99 ${formatNumber(row.p99Ms)} ms`;
  const cores = `main threads use ${formatNumber(row.nodeCores)} cores, ${percent(row.lateShare)} late turns`;
  return `${nameOf(row)}: ${figures}; ${cores}${isVoid(row) ? ': void' : ''}`;
}

const cellOf = (values: readonly number[]): string => (values.length === 0 ? 'void' : formatRounds(values));

const eventsOf = (rows: readonly Row[], engine: Engine): EventName[] =>
  eventNames.filter((event) => rows.some((row) => row.engine === engine && row.event === event));

/** Markdown. It names every failed call, because a call that fails at once would improve the figures. */
export function makeRoutineTable(report: RoutineReport, engine: Engine): string {
  const { rows, perSecond, documents, slowdown } = report;
  const lines = eventsOf(rows, engine).map((event) => {
    const rounds = roundsOf(rows, engine, event);
    const toCalm = event === 'calm' ? '' : cellOf(ratiosToCalm(rows, engine, event));
    return [event, cellOf(rounds.map(({ p99Ms }) => p99Ms)), toCalm, cellOf(rounds.map(({ seconds }) => seconds))];
  });
  const busy = median(roundsOf(rows, engine, 'calm').map(({ nodeCores }) => nodeCores / 3));
  const remarks = rows
    .filter((row) => row.engine === engine)
    .flatMap((row) => [
      ...Object.entries(row.failed).map(([why, count]) => `Failed calls: ${count} × ${why} (${nameOf(row)}).`),
      ...(isVoid(row) ? [`Void (${nameOf(row)}): ${whyVoid(row)}.`] : []),
    ]);
  return [
    ...markdownTable(['event', 'p99 in ms', '÷ calm', 'seconds'], lines),
    '',
    `${perSecond} calls per second${busy === undefined ? '' : `, which keep a main thread ${percent(busy)} busy in calm`}. ` +
      `${documents.toLocaleString('en-US')} documents, a memory budget of ${memoryBudgetMib} MiB, and disk reads of ${readDelayMs} ms.`,
    `${report.versions[engine]}: medians and ranges of the rounds on ${report.startedAt.slice(0, 10)}, with clocks ${slowdown} times slower.`,
    `${describeMachine(report.platform)}.`,
    ...remarks,
  ].join('\n');
}

function compareWithBaseline(rows: readonly Row[]): string[] {
  const lines = eventsOf(rows, 'baseline').map((event) => {
    const [ours, baseline] = [roundsOf(rows, 'ours', event), roundsOf(rows, 'baseline', event)];
    return [event, cellOf(ratios(ours, baseline, 'p99Ms')), cellOf(ratios(ours, baseline, 'seconds'))];
  });
  return markdownTable(['ours ÷ baseline', 'p99', 'seconds'], lines);
}

export function describeRoutine(report: RoutineReport): string[] {
  const { rows, targets, failures } = report;
  const tableOf = (engine: Engine): string[] => ['', engine, makeRoutineTable(report, engine)];
  const hasBaseline = eventsOf(rows, 'baseline').length > 0;
  return [
    ...tableOf('ours'),
    ...(hasBaseline ? [...tableOf('baseline'), '', ...compareWithBaseline(rows)] : []),
    ...(targets.length === 0 ? [] : ['', ...describeTargets(targets, () => 'p99 ÷ calm')]),
    '',
    ...failures.map((failure) => `failed: ${failure}`),
  ];
}
