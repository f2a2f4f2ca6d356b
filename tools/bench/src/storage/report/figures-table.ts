/** The report as a Markdown table for the manual. */
import { type EngineName, engineNames } from '../engines/bench-engine.ts';
import { formatRounds, formatSize, markdownTable } from '../../report/formatting.ts';
import { describeMachine } from '../../report/describe.ts';
import type { StorageReport } from './storage-report.ts';

/** Operations per second by workload and size of values, engines side by side, and the options of each. */
export function makeStorageTable(report: StorageReport): string {
  const engines = engineNames.filter((name) => report.rows.some((row) => row.engine === name));
  const speed = report.rows.filter((row) => row.figure === undefined);
  const keys = [...new Set(speed.map((row) => `${row.workload} ${row.valueBytes}`))];
  const rows = keys.map((key) => {
    const [workload = '', valueBytes = ''] = key.split(' ');
    return [workload, formatSize(Number(valueBytes)), ...engines.map((engine) => speedOf(engine, key))];
  });
  const { platform, startedAt } = report;
  return [
    `${describeMachine(platform)}; ${platform.fileSystem.type}; ${startedAt.slice(0, 10)}. Operations per second, medians and ranges.`,
    '',
    ...markdownTable(['workload', 'values', ...engines], rows),
    '',
    ...engines.map((engine) => `- ${describeEngine(report, engine)}`),
  ].join('\n');

  function speedOf(engine: EngineName, key: string): string {
    const row = speed.find((one) => one.engine === engine && `${one.workload} ${one.valueBytes}` === key);
    return row === undefined ? '' : formatRounds(row.rates);
  }
}

/** The workloads whose options stand for those of all others. */
const typical: readonly string[] = ['put-durable-64', 'put-buffered-64', 'get-hot', 'get-cold'];

/** Version and options of an engine, those for the largest values that were measured. */
function describeEngine({ rows, versions }: StorageReport, engine: EngineName): string {
  const largest = Math.max(...rows.filter((row) => row.engine === engine).map((row) => row.valueBytes));
  const chosen = typical.flatMap((workload) => {
    return rows.filter((row) => row.engine === engine && row.workload === workload && row.valueBytes === largest);
  });
  const options = chosen.map((row) => `\`${row.workload}\` ${row.options}`);
  return `${engine} ${versions[engine] ?? ''} at ${formatSize(largest)}: ${options.join(' · ')}`;
}
