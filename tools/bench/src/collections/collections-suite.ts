/** `npm run bench -- collections`: measures inserts, queries and queues on three nodes. */
import { connect, type KvClient } from '@kv/client-sdk';
import { findInstalled } from '../cluster/installed.ts';
import { withServers } from '../cluster/servers/with-servers.ts';
import { defaultDataFolder, parseOptions, readInteger, readNames } from '../command-line.ts';
import { packageVersion } from '../measurement/package-version.ts';
import { describePlatform } from '../measurement/platform.ts';
import type { Progress } from '../progress.ts';
import { describeSetting } from '../report/describe.ts';
import { formatNumber } from '../report/formatting.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { Suite } from '../suite.ts';
import { type Effort, inserts, jobs, mongodbInserts, queries, type Sample } from './workloads.ts';

const workloads = ['collection-insert', 'collection-query', 'queue'] as const;

interface Arguments {
  readonly json: boolean;
  readonly quick: boolean;
  readonly workloads: readonly (typeof workloads)[number][];
  readonly records: number;
  readonly jobs: number;
  readonly seconds: number;
  readonly rounds: number;
  readonly data: string;
}

interface Ratio extends Target {
  readonly meaning: string;
  /** The dividend and the divisor. */
  readonly sides: readonly (Sample | undefined)[];
}

interface Report {
  readonly targets: readonly TargetResult<Ratio>[];
}

const usual = { records: '1000000', jobs: '100000', seconds: '5', rounds: '3' };
const small = { records: '500', jobs: '200', seconds: '1', rounds: '1' };

const usage = `npm run bench -- collections [options]

  --json               print the report as JSON, and the tables to standard error
  --quick              little data and one short round, to see that everything works
  --workloads NAMES    ${workloads.join(', ')} (default: all)
  --records N          of the large collection; the small one has a hundredth (default ${usual.records})
  --jobs N             how many jobs the used queue has finished (default ${usual.jobs})
  --seconds N          how long each measurement takes (default ${usual.seconds})
  --rounds N           how often each side is measured (default ${usual.rounds})
  --data DIR           a folder on the disk to be measured; what is put there is removed (default /var/tmp)
  --help
`;

export const collectionsSuite: Suite<Arguments, Report> = { usage, parse, measure, print, isWhole: () => true };

function parse(argv: readonly string[]): Arguments | undefined {
  const values = parseOptions(
    argv,
    ['workloads', 'records', 'jobs', 'seconds', 'rounds', 'data'],
    ['json', 'quick', 'help'],
  );
  if (values.help === true) return undefined;
  const quick = values.quick === true;
  const defaults = quick ? small : usual;
  return {
    json: values.json === true,
    quick,
    workloads: readNames('--workloads', values.workloads, workloads) ?? workloads,
    records: readInteger('--records', values.records ?? defaults.records, 1e8),
    jobs: readInteger('--jobs', values.jobs ?? defaults.jobs, 1e7),
    seconds: readInteger('--seconds', values.seconds ?? defaults.seconds, 600),
    rounds: readInteger('--rounds', values.rounds ?? defaults.rounds, 99),
    data: values.data ?? defaultDataFolder(),
  };
}

async function measure(args: Arguments, progress: Progress, signal: AbortSignal): Promise<Report> {
  const { data, quick, records } = args;
  const versions = { ours: packageVersion('@kv/collections') };
  const setting = { quick, startedAt: new Date().toISOString(), platform: describePlatform(data), versions };
  progress.print(describeSetting(setting));
  const common = { seconds: args.seconds, rounds: args.rounds, signal };
  const onOurs = async (
    workload: (typeof workloads)[number],
    run: (kv: KvClient, effort: Effort, address: string) => Promise<Sample[]>,
  ): Promise<Sample[]> => {
    if (!args.workloads.includes(workload)) return [];
    progress.say(workload);
    return await withServers('ours', { data, signal }, async ({ addresses, pids }) => {
      await using kv = await connect({ nodes: addresses, timeoutMs: 60_000 });
      return await run(kv, { ...common, pids }, addresses[0] ?? '');
    });
  };

  const [inserted, byHand] = await onOurs('collection-insert', inserts);
  const hasMongodb = inserted !== undefined && findInstalled(['mongodb'], []).engines.includes('mongodb');
  if (inserted !== undefined && !hasMongodb) progress.print(['MongoDB is left out: there is no mongod on PATH']);
  const [mongodb] = hasMongodb
    ? await withServers('mongodb', { data, signal }, ({ addresses, pids }) =>
        mongodbInserts(addresses, { ...common, pids }),
      )
    : [];
  const sizes = [records, Math.ceil(records / 100)];
  const queried = await onOurs('collection-query', (kv, effort, address) => queries(kv, address, sizes, effort));
  const [many, one, used] = await onOurs('queue', (kv, effort) => jobs(kv, args.jobs, effort));

  const unit = '×';
  const ratios: Ratio[] = [
    { workload: 'collection-insert', meaning: '÷ by hand', sides: [inserted, byHand], must: 0.8, aim: 0.95, unit },
    { workload: 'collection-insert', meaning: '÷ MongoDB', sides: [inserted, mongodb], must: 0, aim: 1, unit },
    { workload: 'collection-query', meaning: `among ${sizes.join(' ÷ ')}`, sides: queried, must: 0.7, aim: 0.9, unit },
    { workload: 'queue', meaning: '20 workers ÷ one', sides: [many, one], must: 8, aim: 15, unit },
    { workload: 'queue', meaning: `after ${args.jobs} jobs ÷ at first`, sides: [used, many], must: 0.8, aim: 1, unit },
  ];
  return {
    ...setting,
    targets: judge(ratios, ({ sides: [a, b] }) =>
      a === undefined || b === undefined ? undefined : a.perSecond / b.perSecond,
    ),
  };
}

function print({ targets }: Report, printLine: (line: string) => void): void {
  const describe = ({ meaning, sides }: Ratio): string => {
    const both = (figure: keyof Sample): string =>
      sides.map((side) => (side?.[figure] === undefined ? '?' : formatNumber(side[figure]))).join(' and ');
    return `${meaning} (${both('perSecond')} a second; ${both('processorUs')} µs of processor time)`;
  };
  for (const line of describeTargets(targets, describe)) printLine(line);
}
