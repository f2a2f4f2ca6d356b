/** `npm run bench -- growth`: shows what changes when three nodes get ten times the data. */
import { canRun } from '../cluster/installed.ts';
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import { commandLine, integer, memoryBudget, names, option, optional, sizes, UsageError } from '../command-line.ts';
import { readDelayMs } from '../measurement/slow-disk.ts';
import type { Findings } from '../report/describe.ts';
import type { Context, Suite } from '../suite.ts';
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

const usual = { megabytes: [1000, 10_000], keys: [1e6, 1e7] };
const small = { megabytes: [20, 200], keys: [5000, 50_000] };

const options = {
  megabytes: optional(
    '--megabytes SIZES',
    `values of 10 kB: how many MB each node gets (default ${usual.megabytes.join()}; none with --keys)`,
    sizes(1e7),
  ),
  keys: optional(
    '--keys COUNTS',
    `values of 100 B: how many keys each node gets (default ${usual.keys.join()}; none with --megabytes)`,
    sizes(1e9),
  ),
  memoryBudgetMib: option('--memory-budget MIB', 'of each node', memoryBudget, usualMemoryBudgetMib, 16),
  seconds: option('--seconds N', 'how long puts and gets are measured in each round', integer(600), 3, 1),
  rounds: option('--rounds N', 'how often they are measured at each size', integer(99), 3, 1),
  restarts: option(
    '--restarts KINDS',
    `${restartKinds.join(', ')} or none`,
    (text, flag) => (text === 'none' ? [] : names(restartKinds)(text, flag)),
    restartKinds.join(),
  ),
};

export const growthSuite: Suite<GrowthArguments, Findings<GrowthReport>> = {
  name: 'growth',
  summary: 'what changes when three nodes get ten times the data',
  commandLine: commandLine(options, (values) => {
    const defaults = values.quick ? small : usual;
    const { megabytes = [], keys = [] } = (values.megabytes ?? values.keys) ? values : defaults;
    const series = [
      { valueBytes: largeBytes, keys: megabytes.map((size) => (size * 1e6) / largeBytes).sort((a, b) => a - b) },
      { valueBytes: smallBytes, keys: [...keys].sort((a, b) => a - b) },
    ];
    return { ...values, series: series.filter((one) => one.keys.length > 0) };
  }),
  measure,
  print: printConclusion,
};

async function measure(args: GrowthArguments, context: Context): Promise<Findings<GrowthReport>> {
  const { data, memoryBudgetMib } = args;
  const { setting, progress, say, signal } = context;
  const { fileSystem } = setting.platform;
  if (!canRun('cc')) throw new UsageError('the slow disk of this bench needs Linux and a C compiler, cc');
  if (fileSystem.inMemory) throw new UsageError(`${data} is in memory: name a --data DIR on a disk`);
  const series = args.series.map((one) => fitSeries(one, fileSystem.freeBytes));
  progress.print([
    `three nodes, each with a memory budget of ${memoryBudgetMib} MiB, and ${readDelayMs} ms for each read of the disk`,
    ...series.flatMap(describeShortage),
  ]);
  const results: SizeResult[] = [];
  const listener: GrowthListener = {
    say,
    measured(size) {
      results.push(size);
      progress.print(describeSizeResult(size));
    },
  };
  for (const one of series) await runGrowth(one, args, listener, signal);
  return { memoryBudgetMib, readDelayMs, series, sizes: results, targets: judgeGrowth(results, memoryBudgetMib) };
}
