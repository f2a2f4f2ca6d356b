/** The tables, the targets and the plot of the suite `latency`. */
import { documentBytes } from '../measurement/documents.ts';
import { median } from '../measurement/median.ts';
import { readDelayMs } from '../measurement/slow-disk.ts';
import { describeMachine, type Run } from '../report/describe.ts';
import { formatMiB, formatNumber, formatRounds, markdownTable } from '../report/formatting.ts';
import { drawChart, type Panel } from '../report/line-chart.ts';
import { describeTargets, judge, type TargetResult } from '../report/targets.ts';
import { type Condition, coldBudgetMib, conditionNames, pauseMs, sharedConditions, slowReadMs } from './latency-run.ts';
import { type LoadOutcome, type Operation, operations, type Percentile, percentiles } from './steady-load.ts';
import { type SystemName, systemNames } from './store.ts';

/** One round of a system under a condition. */
export interface Row extends LoadOutcome {
  readonly system: SystemName;
  readonly condition: Condition;
  /** From 0 to 1. */
  readonly cpuBusy: number;
}

export interface LatencyReport extends Run {
  readonly suite: 'latency';
  readonly perSecond: number;
  readonly documents: number;
  readonly coldDocuments: number;
  readonly rows: readonly Row[];
  /** A sentence for each part that could not be measured. */
  readonly failures: readonly string[];
  readonly targets: readonly TargetResult[];
  readonly plot: string;
}

const conditionLabels: Readonly<Record<Condition, string>> = {
  healthy: 'healthy',
  pauses: 'one node pauses',
  cold: 'more data than memory',
  'slow-disk': `… one disk takes ${slowReadMs} ms`,
};

const systemLabels: Readonly<Record<SystemName, string>> = {
  ours: 'kv',
  strong: 'kv, strong',
  baseline: 'baseline',
  etcd: 'etcd',
  valkey: 'Valkey',
};

const shown = [50, 99, 99.9] as const;
const others = ['baseline', 'etcd', 'valkey'] as const;

const roundsOf = (rows: readonly Row[], system: SystemName, condition: Condition): Row[] =>
  rows.filter((row) => row.system === system && row.condition === condition);

/** Returns the systems that were measured under the condition, each with its rounds. */
const systemsUnder = (rows: readonly Row[], condition: Condition): { system: SystemName; rounds: Row[] }[] =>
  systemNames
    .map((system) => ({ system, rounds: roundsOf(rows, system, condition) }))
    .filter(({ rounds }) => rounds.length > 0);

const timesMs = (rounds: readonly Row[], operation: Operation, percentile: Percentile): number[] =>
  rounds.map((row) => row[operation].percentilesUs[percentile] / 1000);

const medianMs = (rounds: readonly Row[], operation: Operation, percentile: Percentile): number =>
  median(timesMs(rounds, operation, percentile)) ?? 0;

function cellsOf(cellOf: (operation: Operation, percentile: Percentile) => string): string[] {
  return operations.flatMap((operation) => shown.map((percentile) => cellOf(operation, percentile)));
}

const columns = operations.flatMap((operation) => shown.map((percentile) => `${operation} p${percentile}`));

/** One line, which shows a result while the run continues. */
export function describeRow(row: Row): string {
  const parts = operations.map((operation) => {
    const { percentilesUs, maxUs } = row[operation];
    const times = [...shown.map((percentile) => percentilesUs[percentile]), maxUs];
    return `${operation} ${times.map((us) => formatNumber(us / 1000)).join(' / ')}`;
  });
  return `${row.system}, ${row.condition}, ${Math.round(row.seconds)} s: p50 / p99 / p99.9 / max in ms: ${parts.join(', ')}; CPUs busy: ${describeBusy([row])}`;
}

const describeBusy = (rounds: readonly Row[]): string =>
  `${Math.round(100 * (median(rounds.map(({ cpuBusy }) => cpuBusy)) ?? 0))} %`;

/** Markdown. It names every failed call, because a call that fails at once would improve the figures. */
export function makeLatencyTable(report: LatencyReport): string {
  const { rows, perSecond, documents, coldDocuments, versions, platform } = report;
  const lines = conditionNames.flatMap((condition) =>
    systemsUnder(rows, condition).map(({ system, rounds }, index) => [
      index === 0 ? conditionLabels[condition] : '',
      systemLabels[system],
      ...cellsOf((operation, percentile) => formatRounds(timesMs(rounds, operation, percentile))),
      describeBusy(rounds),
    ]),
  );
  const failedCalls = rows.flatMap(({ system, condition, failed }) =>
    Object.entries(failed).map(([why, count]) => `${count} × ${why} (${system}, ${condition})`),
  );
  const sizeOf = (count: number): string => `${count.toLocaleString('en-US')} (${formatMiB(count * documentBytes)})`;
  const programs = Object.entries(versions).map(([name, version]) => `${name} ${version}`);
  return [
    `Milliseconds at ${perSecond} calls per second, medians and ranges of the rounds on ${report.startedAt.slice(0, 10)}. ` +
      (failedCalls.length === 0 ? 'No call failed.' : `Failed calls: ${failedCalls.join(', ')}.`),
    '',
    ...markdownTable(['condition', 'system', ...columns, 'CPUs busy'], lines),
    '',
    `Documents before compression: ${sizeOf(documents)} in memory, or ${sizeOf(coldDocuments)} with a budget of ` +
      `${coldBudgetMib} MiB and disk reads of ${readDelayMs} ms.`,
    `${describeMachine(platform)}; ${platform.fileSystem.type}, ${platform.ceiling.fdatasyncMs.toFixed(2)} ms for a sync.`,
    `Programs: ${programs.join(', ')}.`,
  ].join('\n');
}

function ratioOf(ours: readonly Row[], other: readonly Row[], operation: Operation, percentile: Percentile): number {
  return medianMs(ours, operation, percentile) / medianMs(other, operation, percentile);
}

function describeRatios(rows: readonly Row[]): string[] {
  const lines = conditionNames.flatMap((condition) =>
    others.flatMap((system) => {
      const [ours, other] = [roundsOf(rows, 'ours', condition), roundsOf(rows, system, condition)];
      if (ours.length === 0 || other.length === 0) return [];
      const ratios = cellsOf((operation, percentile) => formatNumber(ratioOf(ours, other, operation, percentile)));
      return [[conditionLabels[condition], systemLabels[system], ...ratios]];
    }),
  );
  return lines.length === 0 ? [] : ['', ...markdownTable(['condition', 'kv ÷', ...columns], lines)];
}

/** Judges our p99 beside the pauses, as a share of each other system's. */
export function judgeLatency(rows: readonly Row[]): TargetResult[] {
  const targets = others.flatMap((against) =>
    operations.map((workload) => ({ workload, against, must: against === 'baseline' ? 0.5 : 1, aim: 0.25, unit: '×' })),
  );
  return judge(targets, ({ workload, against }) => {
    const [ours, other] = [roundsOf(rows, 'ours', 'pauses'), roundsOf(rows, against, 'pauses')];
    return ours.length === 0 || other.length === 0 ? undefined : ratioOf(ours, other, workload, 99);
  });
}

export function describeLatency(report: LatencyReport): string[] {
  const { rows, targets, failures, plot } = report;
  const judged = describeTargets(targets, ({ against }) => `p99 beside the pauses ÷ ${against}`);
  return [
    '',
    makeLatencyTable(report),
    ...describeRatios(rows),
    ...(targets.length === 0 ? [] : ['', ...judged]),
    '',
    ...failures.map((failure) => `failed: ${failure}`),
    `plot: ${plot}`,
  ];
}

/** The place of a percentile on an axis on which p90, p99 and p99.9 are equally far apart. */
const ninesOf = (percentile: number): number => -Math.log10(1 - percentile / 100);

/** The median latency by percentile. All panels have the same logarithmic axes. The plot leaves the baseline out. */
export function plotLatency(allRows: readonly Row[], perSecond: number): string {
  const rows = allRows.filter(({ system }) => system !== 'baseline');
  const situations = { healthy: 'all nodes healthy', pauses: `one node pauses ${pauseMs} ms each second` };
  const panels = operations.flatMap((operation) =>
    sharedConditions.map(
      (condition): Panel => ({
        label: `${operation}, ${situations[condition]}`,
        lines: systemsUnder(rows, condition)
          // The last line is drawn on top.
          .reverse()
          .map(({ system, rounds }) => ({
            engine: system,
            points: percentiles.map((one) => [ninesOf(one), Math.log10(medianMs(rounds, operation, one))]),
          })),
      }),
    ),
  );
  const heights = panels.flatMap(({ lines }) => lines.flatMap(({ points }) => points.map(([, y]) => y)));
  const drawn = systemNames.filter((name) => rows.some(({ system }) => system === name));
  return drawChart({
    title: `Latency of 10 kB JSON documents: three nodes, durable writes, ${perSecond} calls per second`,
    legend: Object.fromEntries(drawn.map((name) => [name, systemLabels[name]])),
    columns: 2,
    width: 330,
    height: 170,
    panels,
    ticksX: [50, 90, 99, 99.9].map(ninesOf),
    ticksY: logarithmicTicks(Math.min(0, ...heights), Math.max(1, ...heights)),
    formatX: (nines) => `p${Number((100 - 100 / 10 ** nines).toFixed(1))}`,
    formatY: (exponent) => `${Number((10 ** exponent).toPrecision(1)).toLocaleString('en-US')} ms`,
  });
}

/** The logarithms of 1, 3, 10, 30 and so on that enclose a range of logarithms. */
function logarithmicTicks(min: number, max: number): number[] {
  const ticks: number[] = [];
  for (let power = Math.floor(min); power <= Math.ceil(max); power++) ticks.push(power, power + Math.log10(3));
  const [first, last] = [ticks.findIndex((tick) => tick > min) - 1, ticks.findIndex((tick) => tick >= max)];
  return ticks.slice(first, last + 1);
}
