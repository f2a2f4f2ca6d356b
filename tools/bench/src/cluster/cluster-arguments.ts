/** The command line of `npm run bench -- cluster`. */
import { resolve } from 'node:path';
import {
  defaultDataFolder,
  parseOptions,
  readInteger,
  readMemoryBudget,
  readNames,
  readValueSizes,
  UsageError,
  wrap,
} from '../command-line.ts';
import { documentBytes } from '../measurement/documents.ts';
import { type EngineName, engineNames } from './engines.ts';
import { type CampaignRequest, coldBudgets } from './run/campaign.ts';
import { planTables } from './run/plan.ts';
import { usualMemoryBudgetMib } from './servers/servers.ts';
import { workloads } from './workloads/all-workloads.ts';

export interface ClusterArguments extends CampaignRequest {
  readonly json: boolean;
  readonly quick: boolean;
  /** Named by the user, who then misses them if they cannot be measured. */
  readonly namedEngines: readonly EngineName[];
  readonly namedWorkloads: readonly string[];
}

const names = workloads.map(({ name }) => name);
const valueSizes = '100,documents,10000';
const longestSeconds = 600;
const mostRounds = 99;

export const usage: string = `npm run bench -- cluster [options]

  --json               print the report as JSON, and the tables to standard error
  --quick              one short round, without TLS, wide and cold data unless --workload names them
  --engine NAMES       ${engineNames.join(', ')} (default all)
  --workload NAMES     ${wrap(names)} (default all)
  --value-bytes SIZES  bytes of a value, or documents for JSON of 10 kB (default ${valueSizes})
  --seconds N          how long each workload is measured in each round (default 5)
  --rounds N           how often everything is measured (default 3)
  --memory-budget MIB  of each of our nodes, and the cache of MongoDB; cold data is ${coldBudgets} times as large
                       (default ${usualMemoryBudgetMib})
  --profile DIR        write processor profiles of our nodes and of the clients there
  --data DIR           a folder on the disk to be measured; what is put there is removed (default /var/tmp)
  --help

Several names or sizes are written with commas between them.
`;

/** `undefined` when help was asked for. @throws UsageError */
export function parseClusterArguments(argv: readonly string[]): ClusterArguments | undefined {
  const texts = ['engine', 'workload', 'value-bytes', 'seconds', 'rounds', 'memory-budget', 'profile', 'data'] as const;
  const values = parseOptions(argv, texts, ['json', 'quick', 'help']);
  if (values.help === true) return undefined;
  const quick = values.quick === true;
  const { seconds = quick ? undefined : '5', rounds = quick ? '1' : '3' } = values;
  const namedEngines = readNames('--engine', values.engine, engineNames) ?? [];
  const usual = workloads.filter(({ tls, cold, wide }) => !quick || !(tls ?? cold ?? wide)).map(({ name }) => name);
  const namedWorkloads = readNames('--workload', values.workload, names) ?? [];
  const chosen = namedWorkloads.length === 0 ? usual : namedWorkloads;
  const valueBytes =
    readValueSizes((values['value-bytes'] ?? valueSizes).replace('documents', `${documentBytes}`)) ?? [];
  const args = {
    json: values.json === true,
    quick,
    namedEngines,
    namedWorkloads,
    engines: engineNames.filter((name) => namedEngines.length === 0 || namedEngines.includes(name)),
    workloads: workloads.filter(({ name }) => chosen.includes(name)),
    valueBytes,
    rounds: readInteger('--rounds', rounds, mostRounds),
    effort: {
      seconds: seconds === undefined ? 0.6 : readInteger('--seconds', seconds, longestSeconds),
      asideSeconds: seconds === undefined ? 0.1 : undefined,
      warmUpSeconds: quick ? 0.1 : 1,
      maxWarmUps: quick ? 1 : 15,
      runInSeconds: 8,
      records: quick ? 1000 : 10_000,
    },
    memoryBudgetMib: readMemoryBudget(values['memory-budget']) ?? usualMemoryBudgetMib,
    data: values.data ?? defaultDataFolder(),
    profiles: values.profile && resolve(values.profile),
  };
  if (planTables(args).length > 0) return args;
  throw new UsageError('none of these workloads is measured with these engines and sizes of values');
}
