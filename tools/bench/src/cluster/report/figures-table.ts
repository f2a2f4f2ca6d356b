/** The report as a Markdown table for the manual. */
import { describeMachine } from '../../report/describe.ts';
import { formatDuration, formatNumber, formatSize, markdownTable } from '../../report/formatting.ts';
import { peerNames } from '../engines.ts';
import type { ClusterReport, ClusterRow } from './cluster-report.ts';

/** The conditions of the run, and a row for each of our workloads with the peers beside it. */
export function makeClusterTable({ platform, rows, startedAt, versions }: ClusterReport): string {
  const peers = peerNames.filter((peer) => rows.some(({ engine }) => engine === peer));
  const ours = rows.filter(({ engine }) => engine === 'ours');
  const cellsOf = ({ workload, valueBytes, opsPerSecond, p99Us, nodesCpuUs }: ClusterRow): string[] => {
    const beside = rows.filter((row) => row.workload === workload && row.valueBytes === valueBytes);
    const speeds = peers.map((peer) => beside.find(({ engine }) => engine === peer)?.opsPerSecond);
    return [
      `\`${workload}\``,
      formatSize(valueBytes),
      ...[opsPerSecond, ...speeds].map((speed) => (speed === undefined ? '' : formatNumber(speed))),
      ...[p99Us, nodesCpuUs].map((us) => (us === undefined ? '' : formatDuration(us))),
    ];
  };
  const programs = Object.entries(versions).map(([name, version]) => `${name} ${version}`);
  return [
    `Operations per second, medians of ${ours[0]?.rounds} rounds on ${startedAt.slice(0, 10)}.`,
    '',
    ...markdownTable(['workload', 'values', 'ours', ...peers, 'our p99', 'our CPU time'], ours.map(cellsOf)),
    '',
    `${describeMachine(platform)}; ${platform.fileSystem.type}, ${platform.ceiling.fdatasyncMs.toFixed(2)} ms for a sync.`,
    `Programs: ${programs.join(', ')}.`,
  ].join('\n');
}
