/** `npm run bench -- backup`: the times of backups, and the throughput of a restore relative to a load by the SDK. */
import { commandLine, integer, option } from '../command-line.ts';
import { commandOption } from '../command/command-suite.ts';
import { withFolder } from '../measurement/directory.ts';
import { documentBytes } from '../measurement/documents.ts';
import { alignColumns, formatMiB, formatNumber } from '../report/formatting.ts';
import { describeTargets, judge, type TargetResult } from '../report/targets.ts';
import type { Suite } from '../suite.ts';
import { type BackupRequest, type BackupTimes, runBackup } from './backup-run.ts';

interface BackupArguments extends BackupRequest {
  readonly json: boolean;
  readonly quick: boolean;
}

interface BackupReport {
  readonly documents: number;
  readonly times: BackupTimes;
  readonly targets: readonly TargetResult[];
}

const labels = {
  load: 'load by the SDK',
  first: 'first backup',
  unchanged: 'backup without changes',
  skipping: '… with --skip-verified',
  restore: 'restore',
} as const satisfies Record<keyof BackupTimes, string>;

const target = { workload: 'restore', must: 0.8, aim: 2, unit: '×' };

export const backupSuite: Suite<BackupArguments, BackupReport> = {
  name: 'backup',
  summary: 'the times of backups, and a restore beside a load by the SDK',
  commandLine: commandLine({
    documents: option('--documents N', 'how many there are, of 10 KiB each', integer(100_000_000), 200_000, 2000),
    kv: commandOption,
  }),
  async measure(args, context) {
    const times = await withFolder(args.data, (data) => runBackup({ ...args, data }, context));
    const targets = judge([target], () => times.load.seconds / times.restore.seconds);
    return { documents: args.documents, times, targets };
  },
  print: (report, print) => describeBackups(report).forEach((line) => print(line)),
};

function describeBackups({ documents, times, targets }: BackupReport): string[] {
  const rows = (Object.keys(labels) as (keyof BackupTimes)[]).map((step) => {
    const { seconds, processorSeconds, nodesSeconds } = times[step];
    return [labels[step], ...[seconds, processorSeconds, nodesSeconds].map((each) => each.toFixed(2))];
  });
  return [
    `\n${formatNumber(documents)} documents, ${formatMiB(documents * documentBytes)} before compression\n`,
    ...alignColumns([['', 'seconds', 'CPU seconds', 'of the nodes'], ...rows], 1),
    '',
    ...describeTargets(targets, () => 'throughput ÷ that of the load'),
  ];
}
