/** The report of the bench `overload`: its targets, its tables and its plot. */
import type { Missing } from '../cluster/installed.ts';
import { median } from '../measurement/median.ts';
import type { Findings, Run } from '../report/describe.ts';
import { alignColumns, formatDuration, formatNumber } from '../report/formatting.ts';
import { drawChart, type Point } from '../report/line-chart.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import { capacityCallers, type Effort, type Phase, type Round } from './phases.ts';
import type { WorkloadName } from './workloads.ts';

export interface Row {
  readonly workload: WorkloadName;
  readonly engine: 'ours' | 'etcd';
  readonly rounds: readonly Round[];
}

interface OverloadTarget extends Target {
  readonly load: Load;
  readonly figure: keyof typeof figures;
}

export interface OverloadReport extends Run {
  readonly suite: 'overload';
  readonly effort: Effort;
  readonly rows: readonly Row[];
  readonly targets: readonly TargetResult<OverloadTarget>[];
  readonly missing: readonly Missing[];
  readonly failures: readonly string[];
  readonly plot: string;
}

const loads = ['fourTimes', 'crowd'] as const;
type Load = (typeof loads)[number];

const figures = {
  successes: 'successes ÷ best rate',
  unknown: 'unknown outcomes ÷ successes',
  recovery: 'until the latency is as before',
};

const phasesOf = ({ steps, fourTimes, crowd }: Round): Phase[] => [...steps, fourTimes, crowd];

const ratesOf = (round: Round): number[] => [
  ...round.rates,
  ...round.baselineRates,
  ...phasesOf(round).map((phase) => phase.successesPerSecond),
];

/** For each position in the lists that the rounds give, returns the median. */
function medians({ rounds }: Row, listOf: (round: Round) => readonly number[]): number[] {
  const lists = rounds.map(listOf);
  return lists[0]?.map((_, at) => median(lists.flatMap((list) => list[at] ?? [])) ?? 0) ?? [];
}

/** The highest rate of any phase, or of the baseline. */
const bestRate = (row: Row): number => Math.max(...medians(row, ratesOf));

function figuresOf(row: Row, load: Load): Record<keyof typeof figures, number> {
  const overloads = row.rounds.map((round) => round[load]);
  const sum = (count: 'unknown' | 'succeeded'): number => overloads.reduce((all, one) => all + one[count], 0);
  // The medians come first: the highest of a round's noisy rates would overstate the best rate.
  const shares = medians(row, (round) =>
    ratesOf(round).map((rate) => round[load].successesPerSecond && round[load].successesPerSecond / rate),
  );
  return {
    successes: Math.min(...shares),
    unknown: sum('unknown') && (100 * sum('unknown')) / sum('succeeded'),
    recovery: median(overloads.map(({ recoverySeconds = Infinity }) => recoverySeconds)) ?? Infinity,
  };
}

export function judgeOverload(rows: readonly Row[]): TargetResult<OverloadTarget>[] {
  return rows
    .filter(({ engine }) => engine === 'ours')
    .flatMap((row) => {
      const { workload } = row;
      const targets = loads.flatMap((load): OverloadTarget[] => [
        { workload, load, figure: 'successes', must: workload === 'transaction' ? 0.5 : 0.7, aim: 0.9, unit: '×' },
        { workload, load, figure: 'unknown', must: 1, aim: 0, unit: '%' },
        { workload, load, figure: 'recovery', must: 5, aim: 2, unit: 's' },
      ]);
      return judge(targets, ({ load, figure }) => figuresOf(row, load)[figure]);
    });
}

/** True if the client processes could not offer the load, so that the figures are too kind. */
export const fellShort = ({ rounds }: Row): boolean =>
  (median(rounds.map(({ fourTimes }) => fourTimes.leftOutShare)) ?? 0) > 0.1;

const nameOf = (load: Load, { callers }: Effort): string =>
  load === 'crowd' ? `${callers.toLocaleString('en-US')} callers` : '4 × capacity';

export function describeRow(row: Row, effort: Effort): string[] {
  const { workload, engine, rounds } = row;
  const shares = loads.map((load) => `${nameOf(load, effort)} ${figuresOf(row, load).successes.toFixed(2)}`);
  return [
    `\n${workload}, ${engine}: best rate ${formatNumber(bestRate(row))} a second; ${figures.successes}: ${shares.join(', ')}`,
    ...rounds.flatMap((round, at) => describeRound(round, at + 1, effort)),
  ];
}

function describeRound(round: Round, number: number, effort: Effort): string[] {
  const { rates, baselineRates, steps } = round;
  const cells = (phase: Phase): string[] => [
    formatNumber(phase.offeredPerSecond),
    formatNumber(phase.successesPerSecond),
    ...[phase.p50Us, phase.p99Us].map((us) => (us === undefined ? '' : formatDuration(us))),
    String(phase.unknown),
  ];
  const overloads = loads.map((load) => {
    const { processors, recoverySeconds } = round[load];
    const busy = Object.values(processors).map((count) => count?.toFixed(1) ?? '?');
    return [nameOf(load, effort), ...cells(round[load]), formatRecovery(recoverySeconds), busy.join(' + ')];
  });
  const head = ['load', 'offered/s', 'successes/s', 'p50', 'p99', 'unknown', 'recovery', 'cores of nodes + clients'];
  const notes = loads.flatMap((load) => {
    const { failed, leftOutShare } = round[load];
    const counts = Object.entries(failed).map(([code, count]) => `${count} ${code}`);
    if (leftOutShare > 0)
      counts.push(`the clients were too busy to begin ${Math.ceil(100 * leftOutShare)} % of the calls`);
    return counts.length === 0 ? [] : [`${nameOf(load, effort)}: ${counts.join(', ')}`];
  });
  const ofBaseline = baselineRates.length === 0 ? '' : `, baseline ${formatNumber(Math.max(...baselineRates))}`;
  return [
    `\nround ${number}: capacity ${formatNumber(Math.max(...rates))} a second${ofBaseline}`,
    ...alignColumns(
      [head, ...steps.map((step, at) => [`${2 ** (at - 1)} × capacity`, ...cells(step)]), ...overloads],
      1,
    ),
    ...notes,
  ];
}

const formatRecovery = (seconds = Infinity): string => (Number.isFinite(seconds) ? `${seconds} s` : 'longer');

export function describeConclusion(report: Findings<OverloadReport>): string[] {
  const { targets, effort, rows, missing, failures, plot } = report;
  return [
    '',
    ...(targets.length === 0
      ? []
      : describeTargets(targets, ({ load, figure }) => `${nameOf(load, effort)}: ${figures[figure]}`)),
    ...rows
      .filter(fellShort)
      .map(({ workload, engine }) => `${workload}, ${engine}: the clients could not offer four times the capacity`),
    ...missing.map(({ engine, install }) => `missing: ${engine}; this installs it: ${install}`),
    ...failures.map((failure) => `failed: ${failure}`),
    `plot: ${plot}`,
  ];
}

/** Each workload has two panels: up to four times the capacity, and up to the crowd. */
export function plotOverload(rows: readonly Row[], { callers }: Pick<Effort, 'callers'>): string {
  const workloads = [...new Set(rows.map(({ workload }) => workload))];
  const format = (count: number): string => count.toLocaleString('en-US');
  const cases = {
    'calls offered a second': pointsAtRates,
    callers: (row: Row) => pointsWithCallers(row, callers),
  };
  return drawChart({
    title: 'Successes a second (up) against the load (right)',
    legend: Object.fromEntries(rows.map(({ engine }) => [engine, engine === 'ours' ? 'this store' : engine])),
    columns: 4,
    width: 200,
    height: 130,
    panels: workloads.flatMap((name) =>
      Object.entries(cases).map(([load, pointsOf]) => ({
        label: `${name}: ${load}`,
        lines: rows
          .filter(({ workload }) => workload === name)
          .map((row) => ({ engine: row.engine, points: pointsOf(row) })),
      })),
    ),
    formatX: format,
    formatY: format,
  });
}

function pointsWithCallers(row: Row, crowdSize: number): Point[] {
  const successes = medians(row, ({ rates, crowd }) => [...rates, crowd.successesPerSecond]);
  const sizes = [capacityCallers.few, capacityCallers.many, crowdSize];
  return sizes.map((callers, at) => [Math.min(callers, crowdSize), successes[at] ?? 0]);
}

function pointsAtRates(row: Row): Point[] {
  const atRates = (figure: 'offeredPerSecond' | 'successesPerSecond'): number[] =>
    medians(row, ({ steps, fourTimes }) => [0, ...[...steps, fourTimes].map((phase) => phase[figure])]);
  const successes = atRates('successesPerSecond');
  return atRates('offeredPerSecond').map((offered, at) => [offered, successes[at] ?? 0]);
}
