/** `npm run bench -- space`: the bytes that the storage engine writes and keeps for documents. */
import { commandLine, integer, memoryBudget, option } from '../command-line.ts';
import { withFolder } from '../measurement/directory.ts';
import { alignColumns, formatNumber } from '../report/formatting.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { Suite } from '../suite.ts';
import { overwritesPerKey, runSpace, type Space, type SpaceRequest } from './space-run.ts';

interface SpaceArguments extends SpaceRequest {
  readonly json: boolean;
  readonly quick: boolean;
  readonly data: string;
}

interface SpaceTarget extends Target {
  readonly figure: keyof Space;
}

interface SpaceReport extends SpaceRequest {
  readonly space: Space;
  readonly targets: readonly TargetResult<SpaceTarget>[];
}

const labels = {
  writtenForLoaded: 'bytes written for one loaded',
  writtenForOverwritten: 'bytes written for one overwritten',
  meanFiles: 'files ÷ live data, mean',
  maxFiles: 'files ÷ live data, most',
  idleFiles: 'files ÷ live data, after idling',
  garbage: 'garbage ÷ live data, at the end of the overwrites',
  reportedGarbage: '… as the engine reports it',
  documentBytes: 'bytes of a compressed document',
} as const satisfies Record<keyof Space, string>;

const targets: readonly SpaceTarget[] = [
  { workload: 'load', figure: 'writtenForLoaded', must: 2.2, aim: 2, unit: '×' },
  { workload: 'overwrite', figure: 'meanFiles', must: 1.6, aim: 1.3, unit: '×' },
  { workload: 'overwrite', figure: 'maxFiles', must: 2, aim: 1.6, unit: '×' },
];

const options = {
  documents: option('--documents N', 'how many there are', integer(100_000_000), 100_000, 5000),
  memoryBudgetMib: option('--memory-budget MIB', 'of the engine', memoryBudget, 32, 16),
};

export const spaceSuite: Suite<SpaceArguments, SpaceReport> = {
  name: 'space',
  summary: 'the bytes that the storage engine writes and keeps',
  commandLine: commandLine(options, (values) => ({ ...values, idleSeconds: values.quick ? 0 : 15 })),
  async measure(args, { say, signal }) {
    const { documents, memoryBudgetMib, idleSeconds } = args;
    say(`writing ${documents} documents ${1 + overwritesPerKey} times`);
    const space = await withFolder(args.data, (folder) => runSpace(args, folder, signal));
    const judged = args.quick ? [] : judge(targets, ({ figure }) => space[figure]);
    return { documents, memoryBudgetMib, idleSeconds, space, targets: judged };
  },
  print: (report, print) => describeSpace(report).forEach((line) => print(line)),
};

function describeSpace(report: SpaceReport): string[] {
  const rows = (Object.keys(labels) as (keyof Space)[]).map((name) => [labels[name], formatNumber(report.space[name])]);
  return [
    `\n${formatNumber(report.documents)} documents, a memory budget of ${report.memoryBudgetMib} MiB\n`,
    ...alignColumns(rows, 1),
    ...(report.targets.length === 0 ? [] : ['', ...describeTargets(report.targets, ({ figure }) => labels[figure])]),
  ];
}
