/** The table of the cases, and the plot of a week. */
import { alignColumns } from '../report/formatting.ts';
import { drawChart, type Point } from '../report/line-chart.ts';
import { day, hour, minute } from './cases.ts';
import { type ModelSetting, type Moment, type Outcome, stepSeconds } from './model-run.ts';

export interface Row extends ModelSetting, Outcome {
  readonly name: string;
  /** The limits that it exceeds. Absent if it has none. */
  readonly misses?: readonly string[];
}

export interface AutoscaleReport {
  readonly suite: 'autoscale';
  readonly quick: boolean;
  readonly rows: readonly Row[];
  /** It shows the case `office`, or else the first row. */
  readonly week: Week;
}

/** The first seven days of a row. */
export interface Week {
  readonly title: string;
  /** For each quarter of an hour: the mean load, the most servers, and the minutes of overload. */
  readonly quarters: [load: number, servers: number, overloadMinutes: number][];
}

const quarter = hour / 4;

export function addToWeek({ quarters }: Week, { time, load, servers, isOverloaded }: Moment): void {
  if (time >= 7 * day) return;
  const sums = (quarters[Math.floor(time / quarter)] ??= [0, 0, 0]);
  sums[0] += (load - sums[0]) / (1 + (time % quarter) / stepSeconds);
  sums[1] = Math.max(sums[1], servers);
  if (isOverloaded) sums[2] += stepSeconds / minute;
}

export function describeRows(rows: readonly Row[]): string[] {
  const head = [
    [
      'case',
      'zones',
      'GB',
      'overload',
      'after the',
      'servers',
      '',
      'moved',
      'joins',
      'leaves',
      '',
      'fullest',
      'limits',
    ],
    ['', '', '', 'minutes', 'first day', 'mean', 'most', 'GB', '', 'begun', 'cancelled', 'disk', ''],
  ];
  const lines = rows.map((row) => [
    row.name,
    ...[row.zones, row.gb, row.overloadMinutes, row.afterFirstDay].map(whole),
    row.meanServers.toFixed(1),
    ...[row.maxServers, row.movedGb, row.joins, row.leaves, row.cancelledLeaves].map(whole),
    `${whole(100 * row.maxDisk)} %`,
    row.misses === undefined ? '' : row.misses.length === 0 ? 'met' : 'missed',
  ]);
  const misses = rows.flatMap(({ name, zones, gb, misses = [] }) =>
    misses.map((miss) => `${name}, ${zones} zones, ${gb} GB: ${miss}`),
  );
  return [...alignColumns([...head, ...lines], 1), ...misses];
}

const whole = (value: number): string => Math.round(value).toLocaleString('en-US');

export function plotWeek({ title, quarters }: Week): string {
  const labels = ['Load (1 saturates a node)', 'Servers', 'Minutes of overload in a quarter of an hour'];
  const pointsOf = (column: number): Point[] => quarters.map((each, at) => [(at * quarter) / day, each[column] ?? 0]);
  const days = Math.ceil((quarters.length * quarter) / day);
  return drawChart({
    title,
    legend: {},
    columns: 1,
    width: 700,
    height: 100,
    panels: labels.map((label, column) => ({ label, lines: [{ engine: 'ours', points: pointsOf(column) }] })),
    ticksX: Array.from({ length: days + 1 }, (_, at) => at),
    formatX: (at) => (at === 0 ? '0' : `${at} d`),
    formatY: String,
  });
}
