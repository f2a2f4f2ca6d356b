/** The report of the suite `scale`: as text, and as the table and the plot of the manual. */
import { median } from '../measurement/median.ts';
import { describeMachine, type Findings, type Run } from '../report/describe.ts';
import { alignColumns, formatDuration, formatNumber, markdownTable } from '../report/formatting.ts';
import { drawChart, type Point } from '../report/line-chart.ts';
import { describeTargets, judge, type Target } from '../report/targets.ts';
import { callersPerNode, memoryBudgetMib, type ScaleRequest, type ScaleRound, smallestCluster } from './scale-run.ts';

export interface ScaleRow {
  readonly nodes: number;
  readonly rounds: readonly ScaleRound[];
}

export interface ScaleReport extends Run, ScaleRequest {
  readonly suite: 'scale';
  readonly rows: readonly ScaleRow[];
}

const targets: readonly (Target & { readonly nodes: number })[] = [
  { workload: '6 nodes', nodes: 6, must: 0.8, aim: 0.9, unit: '' },
];

const medianOf = ({ rounds }: ScaleRow, figure: (round: ScaleRound) => number): number =>
  median(rounds.map(figure)) ?? Number.NaN;
const shareIn = ({ one, separate }: ScaleRound): number => separate.cpuUs / one.cpuUs;

/** The throughput of the nodes as a multiple of that of the smallest cluster, if each node has the same CPU time. */
const speedUpOf = (row: ScaleRow): number => (medianOf(row, shareIn) * row.nodes) / smallestCluster;

function tabulate(rows: readonly ScaleRow[]): string[][] {
  const head = [
    'nodes',
    'throughput ÷ three nodes',
    'share of linear scaling',
    'CPU time of a call',
    'write system calls',
  ];
  const cells = rows.map((row) => {
    const shares = row.rounds.map(shareIn);
    const range = [Math.min(...shares), Math.max(...shares)].map((share) => share.toFixed(2)).join(' to ');
    const both = (cell: (side: keyof ScaleRound) => string): string => `${cell('one')} / ${cell('separate')}`;
    return [
      String(row.nodes),
      speedUpOf(row).toFixed(1),
      `${medianOf(row, shareIn).toFixed(2)} (${range})`,
      both((side) => formatDuration(medianOf(row, (round) => round[side].cpuUs))),
      both((side) => medianOf(row, (round) => round[side].writeCalls).toFixed(1)),
    ];
  });
  return [head, ...cells];
}

function describeConditions({ valuesPerNode, rounds, turns, turnSeconds }: ScaleRequest): string {
  return [
    `Each node adds ${formatNumber(valuesPerNode)} documents of 10 kB and ${callersPerNode} callers, and has a memory budget of ${memoryBudgetMib} MiB.`,
    'Half of the calls are puts.',
    `The figures are the medians and ranges of ${rounds} rounds, in which each side has ${turns} turns of ${turnSeconds} s.`,
    'A pair of figures means one cluster / separate clusters.',
  ].join(' ');
}

export function describeScale(report: Findings<ScaleReport> & Pick<Run, 'quick'>): string[] {
  const judged = judge(report.quick ? [] : targets, ({ nodes }) => {
    const row = report.rows.find((each) => each.nodes === nodes);
    return row && medianOf(row, shareIn);
  });
  return [
    `\n${describeConditions(report)}\n`,
    ...alignColumns(tabulate(report.rows), 0),
    ...(judged.length === 0 ? [] : ['', ...describeTargets(judged, () => 'share of linear scaling')]),
  ];
}

export function makeScaleTable(report: ScaleReport): string {
  const [head = [], ...rows] = tabulate(report.rows);
  const run = `${report.versions.ours}, measured on ${report.startedAt.slice(0, 10)}. ${describeMachine(report.platform)}.`;
  return [...markdownTable(head, rows), '', `${describeConditions(report)} ${run}`].join('\n');
}

export function plotScale(rows: readonly ScaleRow[]): string {
  const line = (speedUp: (row: ScaleRow) => number): Point[] => rows.map((row) => [row.nodes, speedUp(row)]);
  const lines = [
    { engine: 'shared', points: line(({ nodes }) => nodes / smallestCluster) },
    { engine: 'ours', points: line(speedUpOf) },
  ];
  return drawChart({
    title: 'Throughput by the number of nodes',
    legend: { shared: 'linear scaling', ours: 'measured' },
    columns: 1,
    width: 480,
    height: 200,
    panels: [{ label: 'as a multiple of three nodes, with the same CPU time for each node', lines }],
    ticksX: rows.map(({ nodes }) => nodes),
    formatX: (nodes) => `${nodes} nodes`,
    formatY: (times) => `${times} ×`,
  });
}
