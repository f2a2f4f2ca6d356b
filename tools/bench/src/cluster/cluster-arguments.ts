/** The command line of `npm run bench -- cluster`. */
import {
  type CommandLine,
  choice,
  commandLine,
  integer,
  maxValueBytes,
  memoryBudget,
  option,
  optional,
  path,
  sizes,
  UsageError,
} from '../command-line.ts';
import { documentBytes } from '../measurement/documents.ts';
import { type EngineName, engineNames } from './engines.ts';
import type { CampaignRequest } from './run/campaign.ts';
import { coldBudgets } from './run/cold-data.ts';
import { planTables } from './run/plan.ts';
import { builtCheckout } from './servers/checkout.ts';
import { usualMemoryBudgetMib } from './servers/servers.ts';
import { workloads } from './workloads/all-workloads.ts';

export interface ClusterArguments extends CampaignRequest {
  readonly json: boolean;
  readonly quick: boolean;
  /** Named by the user, who then misses them if they cannot be measured. */
  readonly namedEngines: readonly EngineName[];
  readonly namedWorkloads: readonly string[];
}

const valueSizes = (text: string, flag: string): number[] =>
  sizes(maxValueBytes)(text.replace('documents', `${documentBytes}`), flag);

const options = {
  engines: choice('--engine', engineNames),
  workloads: choice(
    '--workload',
    workloads.map(({ name }) => name),
  ),
  valueBytes: option(
    '--value-bytes SIZES',
    'bytes of a value, or documents for JSON of 10 kB',
    valueSizes,
    '100,documents,10000',
  ),
  seconds: optional('--seconds N', 'how long each workload is measured in each round (default 5)', integer(600)),
  rounds: option('--rounds N', 'how often everything is measured', integer(99), 3, 1),
  memoryBudgetMib: option(
    '--memory-budget MIB',
    `of each of our nodes, and the cache of MongoDB and of PostgreSQL; cold data is ${coldBudgets} times as large, and our budget then shrinks by its compression`,
    memoryBudget,
    usualMemoryBudgetMib,
  ),
  baseline: optional(
    '--baseline DIR',
    'another built checkout, whose nodes and client run the puts, gets, ycsb and calls on many keys too',
    builtCheckout,
  ),
  profiles: optional('--profile DIR', 'write CPU profiles of our nodes and of the clients there', path),
};

export const clusterCommandLine: CommandLine<ClusterArguments> = commandLine(options, (values) => {
  const { quick, seconds = quick ? undefined : 5, engines: namedEngines = [], workloads: namedWorkloads = [] } = values;
  const usual = workloads.filter(({ tls, cold, wide }) => !quick || !(tls ?? cold ?? wide));
  const available = engineNames.filter((name) => name !== 'baseline' || values.baseline !== undefined);
  if (namedEngines.some((name) => !available.includes(name)))
    throw new UsageError('--engine baseline needs --baseline');
  const args = {
    ...values,
    namedEngines,
    namedWorkloads,
    engines: available.filter((name) => namedEngines.length === 0 || namedEngines.includes(name)),
    workloads: namedWorkloads.length === 0 ? usual : workloads.filter(({ name }) => namedWorkloads.includes(name)),
    effort: {
      seconds: seconds ?? 0.6,
      asideSeconds: seconds === undefined ? 0.1 : undefined,
      warmUpSeconds: quick ? 0.1 : 1,
      maxWarmUps: quick ? 1 : 15,
      runInSeconds: 8,
      records: quick ? 1000 : 10_000,
    },
  };
  if (planTables(args).length > 0) return args;
  throw new UsageError('none of these workloads is measured with these engines and sizes of values');
});
