/** `npm run bench -- overload`: offers three nodes more work than they can do, beside etcd. */
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { findInstalled } from '../cluster/installed.ts';
import { withServers } from '../cluster/servers/with-servers.ts';
import { defaultDataFolder, parseOptions, readInteger, readNames, UsageError } from '../command-line.ts';
import { describePlatform } from '../measurement/platform.ts';
import type { Progress } from '../progress.ts';
import { describeSetting } from '../report/describe.ts';
import { writePlot } from '../report/line-chart.ts';
import type { Suite } from '../suite.ts';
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
import { type Effort, findCapacity, type Measured, measureOverload, type Subject } from './phases.ts';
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

const usual = { warmUpSeconds: 6, stepSeconds: 3, recoverySeconds: 6.5 };
const small = { warmUpSeconds: 0.5, stepSeconds: 0.5, recoverySeconds: 2 };

const usage = `npm run bench -- overload [options]

  --json               print the report as JSON
  --quick              short phases and few callers, to see that everything works
  --engine NAMES       ${engineNames.join(', ')} (default both)
  --workload NAMES     ${workloadNames.join(', ')} (default all)
  --seconds N          how long each overload lasts (default 8)
  --callers N          the size of the crowd (default 4096)
  --timeout-ms N       of each call at a fixed rate (default 2000)
  --baseline DIR       another built checkout; its capacity counts as the best rate if it is higher
  --plot FILE          where the drawing goes
  --data DIR           a folder on the disk to be measured; what is put there is removed (default /var/tmp)
  --help
`;

export const overloadSuite: Suite<OverloadArguments, OverloadReport> = {
  usage,
  parse,
  measure,
  print: (report, print) => describeConclusion(report).forEach((line) => print(line)),
  isWhole: ({ rows, missing, failures }) =>
    failures.length === 0 &&
    !missing.some(({ wanted }) => wanted) &&
    !rows.some(({ engine, fourTimes }) => engine === 'ours' && fellShort(fourTimes)),
};

const nodeProgram = (checkout: string): string => join(checkout, 'apps/node/dist/main.js');

function parse(argv: readonly string[]): OverloadArguments | undefined {
  const texts = ['engine', 'workload', 'seconds', 'callers', 'timeout-ms', 'baseline', 'plot', 'data'] as const;
  const values = parseOptions(argv, texts, ['json', 'quick', 'help']);
  if (values.help === true) return undefined;
  const quick = values.quick === true;
  return {
    json: values.json === true,
    quick,
    namedEngines: readNames('--engine', values.engine, engineNames),
    workloads: readNames('--workload', values.workload, workloadNames) ?? workloadNames,
    effort: {
      ...(quick ? small : usual),
      overloadSeconds: readInteger('--seconds', values.seconds ?? (quick ? '1' : '8'), 3600),
      callers: readInteger('--callers', values.callers ?? (quick ? '16' : '4096'), 100_000),
      timeoutMs: readInteger('--timeout-ms', values['timeout-ms'] ?? '2000', 600_000),
    },
    baseline: values.baseline && resolve(values.baseline),
    plot: resolve(values.plot ?? join(tmpdir(), 'kv-overload.svg')),
    data: values.data ?? defaultDataFolder(),
  };
}

async function measure(args: OverloadArguments, progress: Progress, signal: AbortSignal): Promise<OverloadReport> {
  const { quick, data, effort, baseline, plot, namedEngines } = args;
  if (baseline !== undefined && !existsSync(nodeProgram(baseline))) {
    throw new UsageError(`--baseline takes a built checkout, but there is no ${nodeProgram(baseline)}`);
  }
  writePlot(plot, '');
  const started = performance.now();
  const { engines, versions, missing } = findInstalled(namedEngines ?? engineNames, namedEngines ?? []);
  const setting = { quick, startedAt: new Date().toISOString(), platform: describePlatform(data), versions };
  progress.print(describeSetting(setting));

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
      return await run({ clients, pids, effort, say });
    });
  };
  const ofEtcd: Partial<Record<WorkloadName, Measured>> = {};
  const measureRow = async (workload: WorkloadName, engine: Row['engine']): Promise<Row> => {
    if (engine === 'etcd') {
      const same = etcdCounterpart(workload);
      return { workload, engine, ...(ofEtcd[same] ??= await withSubject({ engine, workload: same }, measureOverload)) };
    }
    const capacity =
      baseline === undefined ? undefined : await withSubject({ engine, workload, checkout: baseline }, findCapacity);
    return { workload, engine, baseline: capacity, ...(await withSubject({ engine, workload }, measureOverload)) };
  };

  const [rows, failures]: [Row[], string[]] = [[], []];
  for (const workload of args.workloads) {
    for (const engine of engineNames.filter((name) => engines.includes(name))) {
      try {
        const row = await measureRow(workload, engine);
        rows.push(row);
        progress.print(describeRow(row, effort));
        writePlot(plot, plotOverload(rows));
      } catch (error) {
        signal.throwIfAborted();
        failures.push(`${workload}, ${engine}: ${error instanceof Error ? error.message : String(error)}`);
      }
    }
  }
  const seconds = (performance.now() - started) / 1000;
  return {
    suite: 'overload',
    ...setting,
    seconds,
    effort,
    rows,
    targets: judgeOverload(rows),
    missing,
    failures,
    plot,
  };
}
