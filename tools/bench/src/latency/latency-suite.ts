/** `npm run bench -- latency`: the latency of gets and puts at a light load, with healthy nodes and beside a slow one. */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { canRun, findInstalled } from '../cluster/installed.ts';
import { builtCheckout, versionOf } from '../cluster/servers/checkout.ts';
import {
  choice,
  type CommonArguments,
  commandLine,
  integer,
  option,
  optional,
  path,
  UsageError,
} from '../command-line.ts';
import type { Findings } from '../report/describe.ts';
import { writePlot } from '../report/line-chart.ts';
import { rotated } from '../run/rotated.ts';
import type { Context, Suite } from '../suite.ts';
import {
  describeLatency,
  describeRow,
  judgeLatency,
  type LatencyReport,
  plotLatency,
  type Row,
} from './latency-report.ts';
import {
  type Condition,
  coldConditions,
  conditionNames,
  runCold,
  runInMemory,
  sharedConditions,
} from './latency-run.ts';
import { type SystemName, systemNames } from './store.ts';

export interface LatencyArguments extends CommonArguments {
  readonly systems: readonly SystemName[];
  readonly conditions: readonly Condition[];
  readonly perSecond: number;
  readonly seconds: number;
  readonly rounds: number;
  readonly documents: number;
  readonly coldDocuments: number;
  readonly baseline: string | undefined;
  readonly plot: string;
}

const options = {
  systems: choice('--engine', systemNames),
  conditions: choice('--condition', conditionNames),
  perSecond: option('--rate N', 'calls per second, half of them puts', integer(100_000), 400, 100),
  seconds: option(
    '--seconds N',
    'the length of healthy and of pauses; the others get two thirds',
    integer(3600),
    15,
    1,
  ),
  rounds: option('--rounds N', 'how often each system runs; the figures are medians', integer(100), 3, 1),
  documents: option('--documents N', 'how many there are in memory', integer(100_000_000), 10_000, 100),
  coldDocuments: option('--cold-documents N', 'how many exceed the memory', integer(100_000_000), 130_000, 500),
  baseline: optional('--baseline DIR', 'another built checkout, whose nodes and client run too', builtCheckout),
  plot: option('--plot FILE', 'where the drawing goes', path, join(tmpdir(), 'kv-latency.svg')),
};

/** A cluster that needs this much more than its conditions is stuck, and must not keep the others from running. */
const spareSeconds = 240;
/** Loading is stuck if it writes fewer documents per second. */
const minLoadRate = 1000;

export const latencySuite: Suite<LatencyArguments, Findings<LatencyReport>> = {
  name: 'latency',
  summary: 'the latency of gets and puts at a light load, also while one node is slow, beside etcd and Valkey',
  commandLine: commandLine(options, ({ systems, conditions = conditionNames, ...values }) => {
    const available = systemNames.filter((name) => name !== 'baseline' || values.baseline !== undefined);
    if (systems?.some((name) => !available.includes(name))) throw new UsageError('--engine baseline needs --baseline');
    return { ...values, conditions, systems: available.filter((name) => systems?.includes(name) ?? true) };
  }),
  versions: ({ systems, baseline }) => ({
    ...findInstalled(['ours', ...peersAmong(systems)], []).versions,
    ...(systems.includes('baseline') && baseline !== undefined && { baseline: versionOf(baseline) }),
  }),
  async measure(args, context) {
    const { perSecond, documents, coldDocuments, plot } = args;
    writePlot(plot, '');
    const { rows, failures } = await measure(args, context);
    writePlot(plot, plotLatency(rows, perSecond));
    return { perSecond, documents, coldDocuments, rows, failures, targets: judgeLatency(rows), plot };
  },
  print: (report, print) => describeLatency({ ...report, suite: 'latency' }).forEach((line) => print(line)),
  isWhole: ({ failures }) => failures.length === 0,
};

const peersAmong = (systems: readonly SystemName[]) => systems.filter((name) => name === 'etcd' || name === 'valkey');

/** Each cluster runs alone. If one fails, the others still run. */
async function measure(
  args: LatencyArguments,
  { progress, signal }: Context,
): Promise<Pick<LatencyReport, 'rows' | 'failures'>> {
  const { missing } = findInstalled(peersAmong(args.systems), []);
  const systems = args.systems.filter((system) => !missing.some(({ engine }) => engine === system));
  const failures = missing.map(({ engine, install }) => `${engine} is not installed: ${install}`);
  const rows: Row[] = [];
  const parts = [
    { run: runInMemory, offered: sharedConditions, systems, documents: args.documents, seconds: args.seconds },
    {
      run: runCold,
      offered: coldConditions,
      systems: systems.filter((system) => system === 'ours' || system === 'baseline'),
      documents: args.coldDocuments,
      seconds: (2 * args.seconds) / 3,
    },
  ];
  for (const { run, offered, documents, seconds, ...part } of parts) {
    const conditions = offered.filter((condition) => args.conditions.includes(condition));
    if (conditions.length === 0) continue;
    for (const system of Array.from({ length: args.rounds }, (_, round) => rotated(part.systems, round)).flat()) {
      const unmeasured = new Set(conditions);
      const limitSeconds = Math.ceil(spareSeconds + documents / minLoadRate + (conditions.length + 1) * seconds);
      const limit = AbortSignal.timeout(limitSeconds * 1000);
      const fail = (what: string, error: unknown): void => {
        const message = error instanceof Error ? error.message : String(error);
        failures.push(`${system}, ${what}: ${limit.aborted ? `it did not end within ${limitSeconds} s` : message}`);
      };
      const checkout = system === 'baseline' ? args.baseline : undefined;
      const request = { ...args, system, checkout, conditions, documents, seconds };
      try {
        if (run === runCold && !canRun('cc')) throw new Error('the slow disk needs Linux and cc: apt-get install gcc');
        await run(
          { ...request, signal: AbortSignal.any([signal, limit]) },
          {
            say: (what) => progress.say(`${system}: ${what}`),
            measured(condition, outcome) {
              const row = { system, condition, ...outcome };
              rows.push(row);
              unmeasured.delete(condition);
              progress.print([describeRow(row)]);
            },
            failed: fail,
          },
        );
      } catch (error) {
        signal.throwIfAborted();
        fail([...unmeasured].join(', '), error);
      }
    }
  }
  return { rows, failures };
}
