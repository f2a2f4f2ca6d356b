/** `npm run bench -- growth`: shows what changes when three nodes get ten times the data. */
import { canRun } from '../cluster/installed.ts';
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import {
  defaultDataFolder,
  parseOptions,
  readInteger,
  readMemoryBudget,
  readNames,
  readSizes,
  UsageError,
} from '../command-line.ts';
import { packageVersion } from '../measurement/package-version.ts';
import { describePlatform } from '../measurement/platform.ts';
import { readDelayMs } from '../measurement/slow-disk.ts';
import type { Progress } from '../progress.ts';
import { describeSetting } from '../report/describe.ts';
import type { Suite } from '../suite.ts';
import {
  describeShortage,
  describeSizeResult,
  type GrowthReport,
  judgeGrowth,
  printConclusion,
} from './growth-report.ts';
import { type GrowthListener, type GrowthRequest, runGrowth, type SizeResult } from './growth-run.ts';
import { restartKinds } from './restart.ts';
import { fitSeries, type Series } from './series.ts';

interface GrowthArguments extends GrowthRequest {
  readonly json: boolean;
  readonly quick: boolean;
  readonly series: readonly Series[];
}

const largeBytes = 10_000;
const smallBytes = 100;

const usual = { megabytes: [1000, 10_000], keys: [1e6, 1e7], budget: usualMemoryBudgetMib, seconds: '3', rounds: '3' };
const small = { megabytes: [20, 200], keys: [5000, 50_000], budget: 16, seconds: '1', rounds: '1' };

const usage = `npm run bench -- growth [options]

  --json               print the report as JSON, and the tables to standard error
  --quick              little data and a small budget, to see that everything works
  --megabytes SIZES    values of 10 kB: how many MB each node gets (default ${usual.megabytes.join()})
  --keys COUNTS        values of 100 B: how many keys each node gets (default ${usual.keys.join()})
  --memory-budget MIB  of each node (default ${usual.budget})
  --seconds N          how long puts and gets are measured in each round (default ${usual.seconds})
  --rounds N           how often they are measured at each size (default ${usual.rounds})
  --restarts KINDS     ${restartKinds.join(', ')} or none (default ${restartKinds.join()})
  --data DIR           a folder on the disk to be measured; what is put there is removed (default /var/tmp)
  --help

If you give only one of --megabytes and --keys, the bench leaves the other values out.
`;

export const growthSuite: Suite<GrowthArguments, GrowthReport> = {
  usage,
  parse: parseGrowthArguments,
  measure,
  print: printConclusion,
  // Every failure ends the run.
  isWhole: () => true,
};

/** `undefined` when help was asked for. @throws UsageError */
export function parseGrowthArguments(argv: readonly string[]): GrowthArguments | undefined {
  const texts = ['megabytes', 'keys', 'memory-budget', 'seconds', 'rounds', 'restarts', 'data'] as const;
  const values = parseOptions(argv, texts, ['json', 'quick', 'help']);
  if (values.help === true) return undefined;
  const quick = values.quick === true;
  const defaults = quick ? small : usual;
  const given = {
    megabytes: readSizes('--megabytes', values.megabytes, 1e7),
    keys: readSizes('--keys', values.keys, 1e9),
  };
  const { megabytes = [], keys = [] } = given.megabytes === undefined && given.keys === undefined ? defaults : given;
  const series = [
    { valueBytes: largeBytes, keys: megabytes.map((size) => (size * 1e6) / largeBytes).sort((a, b) => a - b) },
    { valueBytes: smallBytes, keys: [...keys].sort((a, b) => a - b) },
  ];
  return {
    json: values.json === true,
    quick,
    series: series.filter((one) => one.keys.length > 0),
    memoryBudgetMib: readMemoryBudget(values['memory-budget']) ?? defaults.budget,
    seconds: readInteger('--seconds', values.seconds ?? defaults.seconds, 600),
    rounds: readInteger('--rounds', values.rounds ?? defaults.rounds, 99),
    restarts:
      values.restarts === 'none' ? [] : (readNames('--restarts', values.restarts, restartKinds) ?? restartKinds),
    data: values.data ?? defaultDataFolder(),
  };
}

async function measure(args: GrowthArguments, progress: Progress, signal: AbortSignal): Promise<GrowthReport> {
  const { quick, data, memoryBudgetMib } = args;
  const started = performance.now();
  const startedAt = new Date().toISOString();
  if (!canRun('cc')) throw new UsageError('the slow disk of this bench needs Linux and a C compiler, cc');
  const platform = describePlatform(data);
  if (platform.fileSystem.inMemory) throw new UsageError(`${data} is in memory: name a --data DIR on a disk`);
  const setting = { quick, startedAt, platform, versions: { ours: packageVersion('@kv/client-sdk') } };
  const series = args.series.map((one) => fitSeries(one, platform.fileSystem.freeBytes));
  progress.print([
    ...describeSetting(setting),
    `three nodes, each with a memory budget of ${memoryBudgetMib} MiB, and ${readDelayMs} ms for each read of the disk`,
    ...series.flatMap(describeShortage),
  ]);
  const sizes: SizeResult[] = [];
  const listener: GrowthListener = {
    say: (text) => progress.say(text),
    measured(size) {
      sizes.push(size);
      progress.print(describeSizeResult(size));
    },
  };
  for (const one of series) await runGrowth(one, args, listener, signal);
  const seconds = (performance.now() - started) / 1000;
  return {
    suite: 'growth',
    ...setting,
    seconds,
    memoryBudgetMib,
    readDelayMs,
    series,
    sizes,
    targets: judgeGrowth(sizes, memoryBudgetMib),
  };
}
