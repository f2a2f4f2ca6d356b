/** `npm run bench -- join`: the processor time of a join, beside that of a bare program that streams the same files. */
import { defaultDataFolder, parseOptions, readInteger } from '../command-line.ts';
import type { Progress } from '../progress.ts';
import type { Suite } from '../suite.ts';
import { inNewFolder } from './in-new-folder.ts';
import { type JoinReport, judgeJoin, printJoinReport } from './join-report.ts';
import { runJoin } from './join-run.ts';

interface JoinArguments {
  readonly json: boolean;
  readonly quick: boolean;
  readonly values: number;
  readonly valueBytes: number;
  readonly data: string;
}

const usage = `npm run bench -- join [options]

  --json               print the report as JSON
  --quick              little data, to see that everything works
  --values N           how many values there are (default 270000: then 1 GB moves)
  --value-bytes N      (default 10000)
  --data DIR           a folder on the disk to be measured; what is put there is removed (default /var/tmp)
  --help
`;

export const joinSuite: Suite<JoinArguments, JoinReport> = {
  usage,
  parse,
  measure,
  print: printJoinReport,
  isWhole: () => true,
};

function parse(argv: readonly string[]): JoinArguments | undefined {
  const options = parseOptions(argv, ['values', 'value-bytes', 'data'], ['json', 'quick', 'help']);
  if (options.help === true) return undefined;
  const quick = options.quick === true;
  return {
    json: options.json === true,
    quick,
    values: readInteger('--values', options.values ?? (quick ? '4000' : '270000'), 100_000_000),
    valueBytes: readInteger('--value-bytes', options['value-bytes'] ?? '10000', 1024 * 1024),
    data: options.data ?? defaultDataFolder(),
  };
}

async function measure(args: JoinArguments, progress: Progress, signal: AbortSignal): Promise<JoinReport> {
  const { values, valueBytes } = args;
  const say = (what: string): void => progress.say(what);
  const { run, found: join } = await inNewFolder(args, (data) => runJoin({ values, valueBytes, data, say, signal }));
  return { suite: 'join', ...run, values, valueBytes, join, targets: judgeJoin(join) };
}
