/** The report of `npm run bench -- sustained`, its target, and its text. */
import type { Missing } from '../cluster/installed.ts';
import { median } from '../measurement/median.ts';
import { alignColumns, formatNumber } from '../report/formatting.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { Sustained, Window } from './sustained-run.ts';

export interface SustainedData {
  readonly documents: number;
  /** The mean size of a compressed document. Space and written bytes are compared with it, for all systems. */
  readonly compressedBytes: number;
  readonly systems: readonly Sustained[];
}

export interface SustainedReport extends SustainedData {
  readonly memoryBudgetMib: number;
  readonly missing: readonly Missing[];
  readonly targets: readonly TargetResult[];
  /** The path of the drawing. */
  readonly plot: string;
}

export interface Figure {
  readonly label: string;
  readonly read: (window: Window, data: SustainedData) => number;
}

/** The table and the drawing show these figures. */
export const figures: readonly Figure[] = [
  { label: 'p50, ms', read: ({ p50Us }) => p50Us / 1000 },
  { label: 'p99, ms', read: ({ p99Us }) => p99Us / 1000 },
  {
    label: 'files ÷ live data',
    read: ({ diskBytes }, { documents, compressedBytes }) => diskBytes / (documents * compressedBytes),
  },
  {
    label: 'bytes written for one stored',
    read: ({ writtenBytes, puts }, { compressedBytes }) => writtenBytes / (Math.max(1, puts) * compressedBytes),
  },
  { label: 'memory of a node, MiB', read: ({ memoryBytes }) => memoryBytes / 2 ** 20 },
];

const target: Target = { workload: 'sustained', must: 3, aim: 1.5, unit: '×' };

/** Judges nothing if operations failed, because the slowest ones are then missing. */
export function judgeSustained(systems: readonly Sustained[]): TargetResult[] {
  const p99s = systems
    .find(({ engine, failed }) => engine === 'ours' && failed === 0)
    ?.windows.map(({ p99Us }) => p99Us);
  const usual = median(p99s ?? []);
  return judge([target], () => usual && Math.max(...(p99s ?? [])) / usual);
}

export function describeSustained(report: SustainedReport): string[] {
  const { documents, memoryBudgetMib, systems, targets, missing, plot } = report;
  return [
    `\n${formatNumber(documents)} documents on each of three nodes, a memory budget of ${memoryBudgetMib} MiB`,
    ...systems.flatMap((system) => describeSystem(system, report)),
    '',
    ...(targets.length === 0 ? [] : describeTargets(targets, () => 'p99 of the worst window ÷ that of the median one')),
    ...missing.map(({ engine, install }) => `missing: ${engine}; this installs it: ${install}`),
    `all windows are drawn in ${plot}`,
  ];
}

function describeSystem(system: Sustained, data: SustainedData): string[] {
  const { engine, loadWrittenBytes, bestPerSecond, failed, windows } = system;
  const rows = figures.map(({ label, read }) => {
    const values = windows.map((window) => read(window, data));
    const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
    return [label, ...[median(values) ?? 0, mean, Math.max(...values), values.at(-1) ?? 0].map(formatNumber)];
  });
  return [
    `\n${engine}: ${formatNumber(bestPerSecond / 2)} operations a second, half of its best rate; ${failed} failed`,
    `bytes written for one loaded: ${formatNumber(loadWrittenBytes / (data.documents * data.compressedBytes))}`,
    ...alignColumns([['', 'median', 'mean', 'most', 'at the end'], ...rows], 1),
  ];
}
