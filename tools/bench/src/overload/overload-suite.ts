/** `npm run bench -- overload`: offers three nodes more work than they can do, beside etcd. */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findInstalled } from '../cluster/installed.ts';
import { builtCheckout, nodeProgram } from '../cluster/servers/checkout.ts';
import { withServers } from '../cluster/servers/with-servers.ts';
import { choice, commandLine, integer, option, optional, path } from '../command-line.ts';
import type { Findings } from '../report/describe.ts';
import { writePlot } from '../report/line-chart.ts';
import type { Context, Suite } from '../suite.ts';
import { Clients } from './clients.ts';
import {
  describeConclusion,
  describeRow,
  fellShort,
  judgeOverload,
  type OverloadReport,
  plotOverload,
  type Row,
} from './overload-report.ts';
import { type Effort, measureRounds, type Round, type Subject } from './phases.ts';
import { etcdCounterpart, type Target, type WorkloadName, workloadNames } from './workloads.ts';

const engineNames = ['ours', 'etcd'] as const;

interface OverloadArguments {
  readonly json: boolean;
  readonly quick: boolean;
  readonly namedEngines: readonly Row['engine'][] | undefined;
  readonly workloads: readonly WorkloadName[];
  readonly effort: Effort;
  readonly baseline: string | undefined;
  readonly plot: string;
  readonly data: string;
}

/** Node.js compiles for half a minute under load. */
const usual = { warmUpSeconds: 30, stepSeconds: 3, recoverySeconds: 6.5 };
const small = { warmUpSeconds: 0.5, stepSeconds: 0.5, recoverySeconds: 2 };

const options = {
  namedEngines: choice('--engine', engineNames),
  workloads: choice('--workload', workloadNames),
  overloadSeconds: option('--seconds N', 'how long each overload lasts', integer(3600), 10, 1),
  rounds: option('--rounds N', 'how often all phases run; the figures are medians', integer(100), 3, 1),
  callers: option('--callers N', 'the size of the crowd', integer(100_000), 4096, 16),
  timeoutMs: option('--timeout-ms N', 'of each call at a fixed rate', integer(600_000), 2000),
  baseline: optional(
    '--baseline DIR',
    'another built checkout; its capacity is the best rate if it is higher',
    builtCheckout,
  ),
  plot: option('--plot FILE', 'where the drawing goes', path, join(tmpdir(), 'kv-overload.svg')),
};

export const overloadSuite: Suite<OverloadArguments, Findings<OverloadReport>> = {
  name: 'overload',
  summary: 'three nodes that get more work than they can do, beside etcd',
  commandLine: commandLine(options, ({ workloads, rounds, overloadSeconds, callers, timeoutMs, ...values }) => ({
    ...values,
    workloads: workloads ?? workloadNames,
    effort: { ...(values.quick ? small : usual), rounds, overloadSeconds, callers, timeoutMs },
  })),
  versions: ({ namedEngines }) => findInstalled(namedEngines ?? engineNames, []).versions,
  measure,
  print: (report, print) => describeConclusion(report).forEach((line) => print(line)),
  isWhole: ({ rows, missing, failures }) =>
    failures.length === 0 &&
    !missing.some(({ wanted }) => wanted) &&
    !rows.some((row) => row.engine === 'ours' && fellShort(row)),
};

async function measure(args: OverloadArguments, { progress, signal }: Context): Promise<Findings<OverloadReport>> {
  const { data, effort, baseline, plot, namedEngines } = args;
  writePlot(plot, '');
  const { engines, missing } = findInstalled(namedEngines ?? engineNames, namedEngines ?? []);

  /** Each measurement gets new nodes and clients, so that it inherits no backlog. */
  const withSubject = <Result>(
    target: Pick<Target, 'engine' | 'workload' | 'checkout'>,
    run: (subject: Subject) => Promise<Result>,
  ): Promise<Result> => {
    const { engine, workload, checkout } = target;
    const say = (phase: string): void => progress.say(`${workload}, ${checkout ?? engine}: ${phase}`);
    const request = { data, signal, program: checkout && nodeProgram(checkout) };
    return withServers(engine, request, async ({ addresses, redisAddresses = [], pids }) => {
      await using clients = new Clients({ ...target, addresses, redisAddresses }, signal);
      return await run({ clients, pids, effort, needsBound: engine === 'etcd', say });
    });
  };
  const ofEtcd: Partial<Record<WorkloadName, Round[]>> = {};
  const measureRow = async (workload: WorkloadName, engine: Row['engine']): Promise<Row> => {
    if (engine === 'etcd') {
      const same = etcdCounterpart(workload);
      return {
        workload,
        engine,
        rounds: (ofEtcd[same] ??= await withSubject({ engine, workload: same }, measureRounds)),
      };
    }
    const rounds = await withSubject({ engine, workload }, (ours) =>
      baseline === undefined
        ? measureRounds(ours)
        : withSubject({ engine, workload, checkout: baseline }, (other) => measureRounds(ours, other)),
    );
    return { workload, engine, rounds };
  };

  const [rows, failures]: [Row[], string[]] = [[], []];
  for (const workload of args.workloads) {
    for (const engine of engineNames.filter((name) => engines.includes(name))) {
      try {
        const row = await measureRow(workload, engine);
        rows.push(row);
        progress.print(describeRow(row, effort));
        writePlot(plot, plotOverload(rows, effort));
      } catch (error) {
        signal.throwIfAborted();
        failures.push(`${workload}, ${engine}: ${error instanceof Error ? error.message : String(error)}`);
      }
    }
  }
  return { effort, rows, targets: judgeOverload(rows), missing, failures, plot };
}
