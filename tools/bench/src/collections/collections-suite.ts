/** `npm run bench -- collections`: measures inserts, queries and queues on three nodes, and the store in the process. */
import { connect, type KvClient } from '@kv/client-sdk';
import { findInstalled } from '../cluster/installed.ts';
import { withServers } from '../cluster/servers/with-servers.ts';
import { commandLine, integer, names, option } from '../command-line.ts';
import { formatNumber } from '../report/formatting.ts';
import { describeTargets, judge, type Target, type TargetResult } from '../report/targets.ts';
import type { Context, Suite } from '../suite.ts';
import { describeStores, inProcess, type StoreResult } from './in-process.ts';
import { type Effort, inserts, jobs, mongodbInserts, queries, type Sample } from './workloads.ts';

const workloads = ['collection-insert', 'collection-query', 'queue', 'in-process'] as const;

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
  readonly inProcess: readonly StoreResult[];
  readonly targets: readonly TargetResult<Ratio>[];
}

export const collectionsSuite: Suite<Arguments, Report> = {
  name: 'collections',
  summary: 'inserts, queries and queues of @kv/collections, and the store in the process',
  commandLine: commandLine({
    workloads: option('--workloads NAMES', 'what is measured', names(workloads), workloads.join()),
    records: option('--records N', 'of the large collection; the small one has a hundredth', integer(1e8), 1e6, 500),
    jobs: option('--jobs N', 'how many jobs the used queue has finished', integer(1e7), 100_000, 200),
    seconds: option('--seconds N', 'how long each measurement takes', integer(600), 5, 1),
    rounds: option('--rounds N', 'how often each side is measured', integer(99), 3, 1),
  }),
  measure,
  print,
};

async function measure(args: Arguments, { progress, signal }: Context): Promise<Report> {
  const { data, records } = args;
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
  const isInProcess = args.workloads.includes('in-process');
  if (isInProcess) progress.say('in-process');
  const stores = isInProcess ? await inProcess(data, common) : [];
  const [folder, deno] = ['folder', 'deno'].map((name) => stores.find(({ store }) => store === name));

  const unit = '×';
  const ratios: Ratio[] = [
    { workload: 'collection-insert', meaning: '÷ by hand', sides: [inserted, byHand], must: 0.8, aim: 0.95, unit },
    { workload: 'collection-insert', meaning: '÷ MongoDB', sides: [inserted, mongodb], must: 0, aim: 1, unit },
    { workload: 'collection-query', meaning: `among ${sizes.join(' ÷ ')}`, sides: queried, must: 0.7, aim: 0.9, unit },
    { workload: 'queue', meaning: '20 workers ÷ one', sides: [many, one], must: 8, aim: 15, unit },
    { workload: 'queue', meaning: `after ${args.jobs} jobs ÷ at first`, sides: [used, many], must: 0.8, aim: 1, unit },
    ...(['insert', 'change'] as const).map((work) => {
      const sides = [folder?.[work], deno?.[work]];
      return { workload: 'in-process', meaning: `${work} ÷ Deno KV`, sides, must: 0, aim: 0.5, unit };
    }),
  ];
  return {
    inProcess: stores,
    targets: judge(ratios, ({ sides: [a, b] }) =>
      a === undefined || b === undefined ? undefined : a.perSecond / b.perSecond,
    ),
  };
}

function print({ inProcess: stores, targets }: Report, printLine: (line: string) => void): void {
  const describe = ({ meaning, sides }: Ratio): string => {
    const both = (figure: keyof Sample): string =>
      sides.map((side) => (side?.[figure] === undefined ? '?' : formatNumber(side[figure]))).join(' and ');
    return `${meaning} (${both('perSecond')} a second; ${both('processorUs')} µs of CPU time)`;
  };
  for (const line of [...describeStores(stores), ...describeTargets(targets, describe)]) printLine(line);
}
