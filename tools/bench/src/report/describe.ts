/** Parts of the text of every report. */
import type { Platform } from '../measurement/platform.ts';
import { alignColumns, formatMiB, formatNumber, formatSize } from './formatting.ts';
import type { Failure } from './samples.ts';

/** What every report says of its run. */
export interface Run {
  /** A small run: the figures say that everything works, and little more. */
  readonly quick: boolean;
  readonly startedAt: string;
  readonly seconds: number;
  readonly platform: Platform;
  readonly versions: Readonly<Partial<Record<string, string>>>;
}

/** The part of a run that is known before it begins. */
export type Setting = Omit<Run, 'seconds'>;

/** The part of a report that its suite measures. The runner adds the rest. */
export type Findings<Report> = Omit<Report, keyof Run | 'suite'>;

export function describeSetting({ quick, platform, versions }: Setting): string[] {
  const { ceiling } = platform;
  return [
    ...(quick ? ['QUICK: small sets, one round; these figures say that it works, not how fast it is'] : []),
    describeMachine(platform),
    `engines: ${Object.entries(versions)
      .map(([name, version]) => `${name} ${version}`)
      .join(', ')}`,
    `data in ${platform.folder}: ${platform.fileSystem.type}, ${formatMiB(platform.fileSystem.freeBytes)} free`,
    `ceiling of the platform: 4 KiB and fdatasync ${ceiling.fdatasyncMs.toFixed(2)} ms, ` +
      `sequential write ${formatNumber(ceiling.writeMBs)} MB/s, 16 KiB from the page cache ${ceiling.read16kUs.toFixed(1)} µs`,
  ];
}

export function describeMachine({ node, system, cpu, cores, memoryBytes }: Platform): string {
  return `Node ${node}, ${system}, ${cores} × ${cpu}, ${formatMiB(memoryBytes)} memory`;
}

/** Every way in which an engine was used, once. */
export function describeOptions(
  rows: readonly { readonly engine: string; readonly options: string; readonly workload: string }[],
): string[] {
  const used = new Map<string, Set<string>>();
  for (const { engine, options, workload } of rows) {
    const text = `${engine}: ${options}`;
    used.set(text, (used.get(text) ?? new Set()).add(workload));
  }
  return [...used]
    .sort(([a], [b]) => a.localeCompare(b))
    .map(([text, names]) => `${text}\n    ${[...names].join(', ')}`);
}

export function describeFailures(failures: readonly Failure<string>[]): string[] {
  return failures.map(
    ({ workload, valueBytes, engine, message }) =>
      `failed: ${workload}, ${formatSize(valueBytes)}, ${engine}: ${message}`,
  );
}

/** The table of the rows with values of this size; each workload is named once. */
export function describeSize<Row extends { readonly workload: string; readonly valueBytes: number }>(
  rows: readonly Row[],
  valueBytes: number,
  head: readonly string[],
  describeRow: (row: Row) => string[],
): string[] {
  let workload = '';
  const lines = rows
    .filter((row) => row.valueBytes === valueBytes)
    .map((row) => {
      const name = row.workload === workload ? '' : row.workload;
      workload = row.workload;
      return [name, ...describeRow(row)];
    });
  return alignColumns([head, ...lines], 2);
}
