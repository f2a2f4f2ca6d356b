/** The report of the bench `overload`: its targets, its tables and its plot. */
import type { Missing } from '../cluster/installed.ts';
import { describeMachine, type Findings, type Run } from '../report/describe.ts';
import { alignColumns, formatDuration, formatNumber, markdownTable } from '../report/formatting.ts';
import { drawChart } from '../report/line-chart.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { Effort, Measured, Overload, Phase } from './phases.ts';
import type { WorkloadName } from './workloads.ts';

export interface Row extends Measured {
  readonly workload: WorkloadName;
  readonly engine: 'ours' | 'etcd';
  /** The capacity of the checkout that `--baseline` names. */
  readonly baseline?: number | undefined;
}

interface OverloadTarget extends Target {
  readonly load: (typeof loads)[number];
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

const figures = {
  successes: 'successes ÷ best rate',
  unknown: 'unknown outcomes ÷ successes',
  recovery: 'until the latency is as before',
};

/** The highest rate of any phase, or that of the baseline. */
export function bestRate({ capacity, baseline = 0, steps, fourTimes, crowd }: Row): number {
  return Math.max(capacity, baseline, ...[...steps, fourTimes, crowd].map((phase) => phase.successesPerSecond));
}

function figuresOf(row: Row, overload: Overload): Record<keyof typeof figures, number> {
  return {
    successes: overload.successesPerSecond / bestRate(row),
    unknown: overload.unknown && (100 * overload.unknown) / overload.succeeded,
    recovery: overload.recoverySeconds ?? Infinity,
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
      return judge(targets, ({ load, figure }) => figuresOf(row, row[load])[figure]);
    });
}

/** True if the client processes could not offer the load, so that the figures are too kind. */
export const fellShort = ({ leftOutShare }: Phase): boolean => leftOutShare > 0.1;

const nameOf = (load: (typeof loads)[number], { callers }: Effort): string =>
  load === 'crowd' ? `${callers.toLocaleString('en-US')} callers` : '4 × capacity';

export function describeRow(row: Row, effort: Effort): string[] {
  const { workload, engine, capacity, baseline, steps } = row;
  const cells = (phase: Phase): string[] => [
    formatNumber(phase.offeredPerSecond),
    formatNumber(phase.successesPerSecond),
    ...[phase.p50Us, phase.p99Us].map((us) => (us === undefined ? '' : formatDuration(us))),
    String(phase.unknown),
  ];
  const overloads = loads.map((load) => {
    const { successes, recovery } = figuresOf(row, row[load]);
    const processors = Object.values(row[load].processors).map((busy) => busy?.toFixed(1) ?? '?');
    return [
      nameOf(load, effort),
      ...cells(row[load]),
      successes.toFixed(2),
      `${formatNumber(recovery)} s`,
      processors.join(' + '),
    ];
  });
  const head = [
    'load',
    'offered/s',
    'successes/s',
    'p50',
    'p99',
    'unknown',
    '÷ best',
    'recovery',
    'processors of nodes + clients',
  ];
  const notes = loads.flatMap((load) => {
    const { failed, leftOutShare } = row[load];
    const counts = Object.entries(failed).map(([code, count]) => `${count} ${code}`);
    if (leftOutShare > 0)
      counts.push(`the clients were too busy to begin ${Math.ceil(100 * leftOutShare)} % of the calls`);
    return counts.length === 0 ? [] : [`${nameOf(load, effort)}: ${counts.join(', ')}`];
  });
  const ofBaseline = baseline === undefined ? '' : `, baseline ${formatNumber(baseline)}`;
  return [
    `\n${workload}, ${engine}: capacity ${formatNumber(capacity)} a second${ofBaseline}, best rate ${formatNumber(bestRate(row))}`,
    ...alignColumns(
      [head, ...steps.map((step, at) => [`${2 ** (at - 1)} × capacity`, ...cells(step)]), ...overloads],
      1,
    ),
    ...notes,
  ];
}

export function describeConclusion(report: Findings<OverloadReport>): string[] {
  const { targets, effort, rows, missing, failures, plot } = report;
  return [
    '',
    ...(targets.length === 0
      ? []
      : describeTargets(targets, ({ load, figure }) => `${nameOf(load, effort)}: ${figures[figure]}`)),
    ...rows
      .filter(({ fourTimes }) => fellShort(fourTimes))
      .map(({ workload, engine }) => `${workload}, ${engine}: the clients could not offer four times the capacity`),
    ...missing.map(({ engine, install }) => `missing: ${engine}; this installs it: ${install}`),
    ...failures.map((failure) => `failed: ${failure}`),
    `plot: ${plot}`,
  ];
}

/** The table of the manual. Each cell has the figure at four times the capacity, and that with the crowd. */
export function makeOverloadTable({ rows, effort, platform, startedAt }: OverloadReport): string {
  const lines = rows.map((row) => {
    const both = (figure: keyof typeof figures, format: (value: number) => string): string =>
      loads.map((load) => format(figuresOf(row, row[load])[figure])).join(' / ');
    return [
      `\`${row.workload}\``,
      row.engine,
      formatNumber(bestRate(row)),
      both('successes', (share) => share.toFixed(2)),
      both('unknown', (percent) => `${percent === 0 ? 0 : formatNumber(percent)} %`),
      both('recovery', (seconds) => (Number.isFinite(seconds) ? `${seconds} s` : 'longer')),
    ];
  });
  return [
    `Each cell has two figures: ${loads.map((load) => nameOf(load, effort)).join(' / ')}. Measured on ${startedAt.slice(0, 10)}.`,
    '',
    ...markdownTable(['workload', 'system', 'best rate', ...Object.values(figures)], lines),
    '',
    `${describeMachine(platform)}.`,
  ].join('\n');
}

export function plotOverload(rows: readonly Row[]): string {
  const workloads = [...new Set(rows.map(({ workload }) => workload))];
  const format = (count: number): string => count.toLocaleString('en-US');
  return drawChart({
    title: 'Successes a second (up) against calls offered a second (right)',
    legend: Object.fromEntries(rows.map(({ engine }) => [engine, engine === 'ours' ? 'this store' : engine])),
    columns: 3,
    width: 200,
    height: 130,
    panels: workloads.map((label) => ({
      label,
      lines: rows
        .filter(({ workload }) => workload === label)
        .map(({ engine, steps, fourTimes }) => ({
          engine,
          points: [
            [0, 0] as const,
            ...[...steps, fourTimes].map((phase) => [phase.offeredPerSecond, phase.successesPerSecond] as const),
          ],
        })),
    })),
    formatX: format,
    formatY: format,
  });
}
