/** `npm run bench -- routine`: the p99 during routine work, as if each node had a server of its own. */
import { canRun } from '../cluster/installed.ts';
import { builtCheckout, versionOf } from '../cluster/servers/checkout.ts';
import { type CommonArguments, choice, commandLine, integer, option, optional, UsageError } from '../command-line.ts';
import { withFolder } from '../measurement/directory.ts';
import { hasSchedulerTimes } from '../measurement/own-cores.ts';
import { packageVersion } from '../measurement/package-version.ts';
import type { Findings } from '../report/describe.ts';
import { rotated } from '../run/rotated.ts';
import type { Context, Suite } from '../suite.ts';
import { eventNames } from './routine-events.ts';
import {
  describeRoutine,
  describeRow,
  type Engine,
  isVoid,
  judgeRoutine,
  type RoutineReport,
  type Row,
} from './routine-report.ts';
import { type RoundRequest, runRound } from './routine-run.ts';

interface RoutineArguments extends CommonArguments, Omit<RoundRequest, 'checkout' | 'say' | 'signal'> {
  readonly rounds: number;
  readonly baseline: string | undefined;
}

const options = {
  events: choice('--event', eventNames),
  perSecond: option('--rate N', 'calls per second, half of them puts', integer(100_000), 500, 50),
  documents: option('--documents N', 'how many there are', integer(100_000_000), 200_000, 300),
  calmSeconds: option('--calm N', 'the seconds of calm', integer(3600), 10, 1),
  awaySeconds: option('--away N', 'a node is dead for so many seconds before it catches up', integer(3600), 30, 1),
  slowdown: option('--slowdown N', 'the clocks run so many times slower', integer(100), 6, 2),
  rounds: option('--rounds N', 'how often the events run; the figures are medians', integer(100), 3, 1),
  baseline: optional('--baseline DIR', 'another built checkout, whose nodes and client run too', builtCheckout),
};

/** A round that takes longer is stuck, and must not keep the others from running. */
const longestRoundMinutes = 120;

export const routineSuite: Suite<RoutineArguments, Findings<RoutineReport>> = {
  name: 'routine',
  summary: 'the p99 during a backup, a catch-up, a join and a leave, with a core for each thread',
  commandLine: commandLine(options, ({ events = eventNames, ...values }) => {
    if (values.slowdown === 1) throw new UsageError('--slowdown must be at least 2');
    return { ...values, events: eventNames.filter((name) => name === 'calm' || events.includes(name)) };
  }),
  versions: ({ baseline }) => ({
    ours: packageVersion('@kv/client-sdk'),
    ...(baseline !== undefined && { baseline: versionOf(baseline) }),
  }),
  measure,
  print: (report, print) => describeRoutine({ ...report, suite: 'routine' }).forEach((line) => print(line)),
  isWhole: ({ rows, failures, quick }) => failures.length === 0 && (quick || !rows.some(isVoid)),
};

async function measure(args: RoutineArguments, { progress, signal }: Context): Promise<Findings<RoutineReport>> {
  if (!canRun('cc') || !hasSchedulerTimes()) {
    throw new UsageError('routine needs Linux with /proc/thread-self/schedstat, and cc: apt-get install gcc');
  }
  const { perSecond, documents, slowdown, baseline } = args;
  const engines: Engine[] = baseline === undefined ? ['ours'] : ['ours', 'baseline'];
  const rows: Row[] = [];
  const failures: string[] = [];
  for (let round = 1; round <= args.rounds; round++) {
    for (const engine of rotated(engines, round - 1)) {
      const name = `${engine}, round ${round}`;
      const limit = AbortSignal.timeout(longestRoundMinutes * 60_000);
      const request: RoundRequest = {
        ...args,
        checkout: engine === 'baseline' ? baseline : undefined,
        say: (what) => progress.say(`${name}: ${what}`),
        signal: AbortSignal.any([signal, limit]),
      };
      try {
        await withFolder(args.data, async (folder) => {
          for await (const measured of runRound(request, folder)) {
            const row = { engine, round, ...measured };
            rows.push(row);
            progress.print([describeRow(row)]);
          }
        });
      } catch (error) {
        signal.throwIfAborted();
        const message = error instanceof Error ? error.message : String(error);
        failures.push(`${name}: ${limit.aborted ? `it did not end within ${longestRoundMinutes} minutes` : message}`);
      }
    }
  }
  return { perSecond, documents, slowdown, rows, failures, targets: judgeRoutine(rows) };
}
