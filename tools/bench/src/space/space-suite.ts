/** `npm run bench -- space`: the bytes that the storage engine writes and keeps for documents. */
import { defaultDataFolder, parseOptions, readInteger, readMemoryBudget } from '../command-line.ts';
import { inNewFolder } from '../elastic/in-new-folder.ts';
import { describeRun, type Run } from '../report/describe.ts';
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

interface SpaceReport extends Run, SpaceRequest {
  readonly suite: 'space';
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

const usage = `npm run bench -- space [options]

  --json               print the report as JSON
  --quick              little data and no idle time, to see that everything works
  --documents N        how many there are (default 100000)
  --memory-budget MIB  of the engine (default 32)
  --data DIR           a folder on the disk to be measured; what is put there is removed (default /var/tmp)
  --help
`;

export const spaceSuite: Suite<SpaceArguments, SpaceReport> = {
  usage,
  parse,
  async measure(args, progress, signal) {
    const { documents, memoryBudgetMib, idleSeconds } = args;
    progress.say(`writing ${documents} documents ${1 + overwritesPerKey} times`);
    const { run, found: space } = await inNewFolder(args, (folder) => runSpace(args, folder, signal));
    const judged = args.quick ? [] : judge(targets, ({ figure }) => space[figure]);
    return { suite: 'space', ...run, documents, memoryBudgetMib, idleSeconds, space, targets: judged };
  },
  print: (report, print) => describeSpace(report).forEach((line) => print(line)),
  isWhole: () => true,
};

function parse(argv: readonly string[]): SpaceArguments | undefined {
  const options = parseOptions(argv, ['documents', 'memory-budget', 'data'], ['json', 'quick', 'help']);
  if (options.help === true) return undefined;
  const quick = options.quick === true;
  return {
    json: options.json === true,
    quick,
    documents: readInteger('--documents', options.documents ?? (quick ? '5000' : '100000'), 100_000_000),
    memoryBudgetMib: readMemoryBudget(options['memory-budget']) ?? (quick ? 16 : 32),
    idleSeconds: quick ? 0 : 15,
    data: options.data ?? defaultDataFolder(),
  };
}

function describeSpace(report: SpaceReport): string[] {
  const rows = (Object.keys(labels) as (keyof Space)[]).map((name) => [labels[name], formatNumber(report.space[name])]);
  return [
    ...describeRun(report),
    `\n${formatNumber(report.documents)} documents, a memory budget of ${report.memoryBudgetMib} MiB\n`,
    ...alignColumns(rows, 1),
    ...(report.targets.length === 0 ? [] : ['', ...describeTargets(report.targets, ({ figure }) => labels[figure])]),
  ];
}
