/** `npm run bench -- elastic`: a fourth node joins three and leaves again under load. */
import { defaultDataFolder, parseOptions, readInteger } from '../command-line.ts';
import type { Progress } from '../progress.ts';
import type { Suite } from '../suite.ts';
import type { LoadOptions } from './elastic-load.ts';
import { type ElasticReport, failuresIn, judgeElastic, printReport } from './elastic-report.ts';
import { runElastic } from './elastic-run.ts';
import { inNewFolder } from './in-new-folder.ts';

interface ElasticArguments extends LoadOptions {
  readonly json: boolean;
  readonly quick: boolean;
  readonly calmSeconds: number;
  readonly data: string;
}

const usage = `npm run bench -- elastic [options]

  --json               print the report as JSON
  --quick              little data and load, to see that everything works
  --values N           how many values there are (default 100000)
  --value-bytes N      (default 10000)
  --rate N             operations per second, half of them writes (default 1000)
  --data DIR           a folder on the disk to be measured; what is put there is removed (default /var/tmp)
  --help
`;

export const elasticSuite: Suite<ElasticArguments, ElasticReport> = {
  usage,
  parse: parseElasticArguments,
  measure,
  print: printReport,
  isWhole: (report) => report.lost === 0 && report.staleReads === 0 && failuresIn(report) === 0,
};

export function parseElasticArguments(argv: readonly string[]): ElasticArguments | undefined {
  const options = parseOptions(argv, ['values', 'value-bytes', 'rate', 'data'], ['json', 'quick', 'help']);
  if (options.help === true) return undefined;
  const quick = options.quick === true;
  const [values, valueBytes, rate, calmSeconds] = quick ? ['4000', '1000', '300', 5] : ['100000', '10000', '1000', 60];
  return {
    json: options.json === true,
    quick,
    values: readInteger('--values', options.values ?? values, 10_000_000),
    valueBytes: readInteger('--value-bytes', options['value-bytes'] ?? valueBytes, 1024 * 1024),
    perSecond: readInteger('--rate', options.rate ?? rate, 100_000),
    calmSeconds,
    data: options.data ?? defaultDataFolder(),
  };
}

async function measure(args: ElasticArguments, progress: Progress, signal: AbortSignal): Promise<ElasticReport> {
  const { values, valueBytes, perSecond, calmSeconds } = args;
  const load = { values, valueBytes, perSecond };
  const say = (what: string): void => progress.say(what);
  const { run, found } = await inNewFolder(args, (data) => runElastic({ ...load, calmSeconds, data, signal, say }));
  return { suite: 'elastic', ...run, ...load, ...found, targets: judgeElastic(found) };
}
