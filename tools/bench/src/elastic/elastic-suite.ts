/** `npm run bench -- elastic`: a cluster with more data than memory loses a node and grows, under load. */
import { readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { builtCheckout, versionOf } from '../cluster/servers/checkout.ts';
import {
  choice,
  commandLine,
  integer,
  maxValueBytes,
  names,
  option,
  optional,
  path,
  UsageError,
} from '../command-line.ts';
import { withFolder } from '../measurement/directory.ts';
import { documentBytes } from '../measurement/documents.ts';
import { packageVersion } from '../measurement/package-version.ts';
import type { Findings } from '../report/describe.ts';
import { writePlot } from '../report/line-chart.ts';
import type { Context, Suite } from '../suite.ts';
import type { Durations } from './elastic-events.ts';
import { plotElastic } from './elastic-plot.ts';
import { combineReports, describeConclusion, describeRound, type ElasticReport, isWhole } from './elastic-report.ts';
import {
  type EventName,
  eventNames,
  loadCluster,
  memoryBudgetMib,
  type Round,
  type RoundRequest,
  runRound,
} from './elastic-run.ts';
import { type Engine, engineNames, judgeElastic } from './elastic-targets.ts';

interface ElasticArguments {
  readonly json: boolean;
  readonly quick: boolean;
  readonly data: string;
  readonly values: number;
  readonly valueBytes: number;
  readonly perSecond: number | undefined;
  readonly cpuPercent: number;
  readonly events: readonly EventName[];
  readonly rounds: number;
  readonly baseline: string | undefined;
  readonly engines: readonly Engine[];
  readonly saved: readonly ElasticReport[] | undefined;
  readonly plot: string;
}

/** Compactions come in bursts of about 20 s, so a phase under quotas needs a minute. */
const usual: Durations = { warmUp: 15, cost: 10, phase: 60, away: 60, firstMinute: 60, window: 5 };
const small: Durations = { warmUp: 1, cost: 1, phase: 2, away: 3, firstMinute: 3, window: 1 };

const quickEvents: readonly EventName[] = ['failure', 'join'];

const dataBytes = 10 * memoryBudgetMib * 1024 * 1024;

function readReports(text: string, flag: string): ElasticReport[] {
  return text.split(',').map((file) => {
    try {
      const report = JSON.parse(readFileSync(file, 'utf8')) as { readonly suite?: string };
      if (report.suite === 'elastic') return report as ElasticReport;
    } catch (error) {
      throw new UsageError(`${flag} cannot read ${file}: ${error instanceof Error ? error.message : String(error)}`);
    }
    throw new UsageError(`${flag} takes reports of elastic, and ${file} is none`);
  });
}

const options = {
  values: option('--values N', 'how many values there are', integer(100_000_000), dataBytes / documentBytes, 2000),
  valueBytes: option(
    '--value-bytes N',
    `${documentBytes} means documents`,
    integer(maxValueBytes),
    documentBytes,
    1000,
  ),
  perSecond: optional(
    '--rate N',
    'operations per second, half of them writes (default: half of the capacity in the first round, that of the baseline if it runs)',
    integer(100_000),
  ),
  cpuPercent: option('--cpu-percent N', 'the CPU quota of each node, in percent of a core', integer(6400), 25, 100),
  events: optional(
    '--event NAMES',
    `${eventNames.join(', ')} (default all; with --quick, failure and join)`,
    names(eventNames),
  ),
  rounds: option('--rounds N', 'how often the events run; the figures are medians', integer(100), 1),
  baseline: optional(
    '--baseline DIR',
    'another built checkout, whose nodes and client run in each round too',
    builtCheckout,
  ),
  engines: choice('--engine', engineNames),
  saved: optional('--combine FILES', 'measure nothing, and report the rounds of these saved JSON reports', readReports),
  plot: option('--plot FILE', 'where the drawing goes', path, join(tmpdir(), 'kv-elastic.svg')),
};

export const elasticSuite: Suite<ElasticArguments, Findings<ElasticReport>> = {
  name: 'elastic',
  summary: 'throughput and latency while a node fails, a fourth joins, and the cluster doubles',
  commandLine: commandLine(options, ({ events, engines, ...values }) => {
    const available = engineNames.filter((name) => name === 'ours' || values.baseline !== undefined);
    if (engines?.some((name) => !available.includes(name))) throw new UsageError('--engine baseline needs --baseline');
    return {
      ...values,
      events: events ?? (values.quick ? quickEvents : eventNames),
      engines: available.filter((name) => engines?.includes(name) ?? true),
    };
  }),
  versions({ saved, engines, baseline }) {
    if (saved !== undefined) return combineReports(saved).versions;
    return {
      ...(engines.includes('ours') && { ours: packageVersion('@kv/client-sdk') }),
      ...(engines.includes('baseline') && baseline !== undefined && { baseline: versionOf(baseline) }),
    };
  },
  async measure(args, context) {
    const { saved, plot } = args;
    writePlot(plot, '');
    const found = saved ? combineReports(saved) : await withFolder(args.data, (data) => measure(args, data, context));
    writePlot(plot, plotElastic(found.rounds, context.setting.versions));
    return { ...found, targets: judgeElastic(found.rounds), plot };
  },
  print: (report, print) => describeConclusion(report).forEach((line) => print(line)),
  isWhole,
};

async function measure(
  args: ElasticArguments,
  folder: string,
  { progress, signal }: Context,
): Promise<Omit<Findings<ElasticReport>, 'targets' | 'plot'>> {
  const { values, valueBytes, baseline } = args;
  const rounds: Record<Engine, Round[]> = { baseline: [], ours: [] };
  const failures: string[] = [];
  let { perSecond } = args;
  for (let number = 1; number <= args.rounds; number++) {
    for (const engine of args.engines) {
      const name = `${engine}, round ${number}`;
      const request: RoundRequest = {
        values,
        valueBytes,
        perSecond,
        coresPerNode: args.cpuPercent / 100,
        // No target needs the idle join of the baseline.
        events: args.events.filter((event) => engine === 'ours' || event !== 'idle-join'),
        durations: args.quick ? small : usual,
        checkout: engine === 'baseline' ? baseline : undefined,
        say: (what) => progress.say(`${name}: ${what}`),
        signal,
      };
      const loaded = join(folder, engine);
      if (number === 1) await loadCluster(request, loaded);
      try {
        const round = await withFolder(folder, (data) => runRound(request, loaded, data));
        perSecond = round.perSecond;
        rounds[engine].push(round);
        progress.print(describeRound(name, round));
      } catch (error) {
        signal.throwIfAborted();
        failures.push(`${name}: ${error instanceof Error ? error.message : String(error)}`);
      }
    }
  }
  return { values, valueBytes, rounds, failures };
}
