/** `npm run bench -- split`: the latency of puts and gets while the partitions split. */
import { defaultDataFolder, parseOptions, readInteger } from '../command-line.ts';
import { documentBytes } from '../measurement/documents.ts';
import type { Progress } from '../progress.ts';
import type { Suite } from '../suite.ts';
import type { LoadOptions } from './elastic-load.ts';
import { inNewFolder } from './in-new-folder.ts';
import { isFaultless, judgeSplit, printSplitReport, type SplitReport } from './split-report.ts';
import { runSplit } from './split-run.ts';

interface SplitArguments extends LoadOptions {
  readonly json: boolean;
  readonly quick: boolean;
  readonly data: string;
}

const usage = `npm run bench -- split [options]

  --json               print the report as JSON
  --quick              little data and load, to see that everything works
  --values N           how many values there are (default 200000: then each node has 2 GB)
  --value-bytes N      (default ${documentBytes}: documents)
  --rate N             operations per second, half of them writes (default 1000)
  --data DIR           a folder on the disk to be measured; what is put there is removed (default /var/tmp)
  --help
`;

export const splitSuite: Suite<SplitArguments, SplitReport> = {
  usage,
  parse,
  measure,
  print: printSplitReport,
  isWhole: isFaultless,
};

function parse(argv: readonly string[]): SplitArguments | undefined {
  const options = parseOptions(argv, ['values', 'value-bytes', 'rate', 'data'], ['json', 'quick', 'help']);
  if (options.help === true) return undefined;
  const quick = options.quick === true;
  return {
    json: options.json === true,
    quick,
    values: readInteger('--values', options.values ?? (quick ? '1000' : '200000'), 10_000_000),
    valueBytes: readInteger('--value-bytes', options['value-bytes'] ?? String(documentBytes), 1024 * 1024),
    perSecond: readInteger('--rate', options.rate ?? (quick ? '100' : '1000'), 100_000),
    data: options.data ?? defaultDataFolder(),
  };
}

async function measure(args: SplitArguments, progress: Progress, signal: AbortSignal): Promise<SplitReport> {
  const { values, valueBytes, perSecond, quick } = args;
  const load = { values, valueBytes, perSecond };
  const options = { ...load, phaseSeconds: quick ? 3 : 30, signal, say: (what: string): void => progress.say(what) };
  const { run, found } = await inNewFolder(args, (data) => runSplit({ ...options, data }));
  return { suite: 'split', ...run, ...load, ...found, targets: judgeSplit(found) };
}
