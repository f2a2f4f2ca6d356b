/** The suites that load values into three nodes, and then measure one event: a join or a split. */
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import { type CommonArguments, commandLine, integer, maxValueBytes, option } from '../command-line.ts';
import type { LoadOptions } from '../load/document-load.ts';
import { withFolder } from '../measurement/directory.ts';
import { documentBytes } from '../measurement/documents.ts';
import type { TargetResult } from '../report/targets.ts';
import type { AnySuite, Suite } from '../suite.ts';
import { judgeJoin, printJoinReport } from './join-report.ts';
import { runJoin } from './join-run.ts';
import { judgeSplit, printSplitReport } from './split-report.ts';
import { runSplit } from './split-run.ts';
import { type BedRequest, isFaultless } from './under-load.ts';

/** The usual value, and that with `--quick`. */
type Defaults = readonly [usual: number, quick: number];

type EventReport<Found> = Found & LoadOptions & { readonly targets: readonly TargetResult[] };

interface ClusterEvent<Found> {
  readonly name: string;
  readonly summary: string;
  readonly values: Defaults;
  readonly valueBytes: Defaults;
  /** Absent if no client runs during the event. */
  readonly load?: { readonly perSecond: Defaults; readonly phaseSeconds: Defaults };
  readonly run: (request: BedRequest & LoadOptions, data: string) => Promise<Found>;
  readonly judge: (found: Found) => TargetResult[];
  readonly print: (report: EventReport<NoInfer<Found>>, print: (line: string) => void) => void;
  readonly isWhole?: (report: NoInfer<Found>) => boolean;
}

function eventSuite<Found extends object>(
  event: ClusterEvent<Found>,
): Suite<CommonArguments & LoadOptions, EventReport<Found>> {
  const { load, run } = event;
  const data = {
    values: option('--values N', 'how many values there are', integer(100_000_000), ...event.values),
    valueBytes: option(
      '--value-bytes N',
      `${documentBytes} means documents`,
      integer(maxValueBytes),
      ...event.valueBytes,
    ),
  };
  const rate =
    load && option('--rate N', 'operations per second, half of them writes', integer(100_000), ...load.perSecond);
  return {
    ...event,
    commandLine: rate
      ? commandLine({ ...data, perSecond: rate })
      : commandLine(data, (args) => ({ ...args, perSecond: 0 })),
    async measure({ values, valueBytes, perSecond, quick, data: parent }, { say, signal }) {
      const options = { values, valueBytes, perSecond };
      const durations = { phase: load?.phaseSeconds[quick ? 1 : 0] ?? 0, window: 5 };
      const request = { ...options, memoryBudgetMib: usualMemoryBudgetMib, durations, say, signal };
      const found = await withFolder(parent, (folder) => run(request, folder));
      return { ...options, ...found, targets: event.judge(found) };
    },
  };
}

export const eventSuites: readonly AnySuite[] = [
  eventSuite({
    name: 'join',
    summary: 'the CPU time of a join, beside that of streaming the same files',
    // The new node then gets 1 GB.
    values: [270_000, 4000],
    valueBytes: [10_000, 10_000],
    run: async (request: BedRequest, data: string) => ({ join: await runJoin(request, data) }),
    judge: ({ join }) => judgeJoin(join),
    print: printJoinReport,
  }),
  eventSuite({
    name: 'split',
    summary: 'the latency while the partitions split',
    values: [200_000, 1000],
    valueBytes: [documentBytes, documentBytes],
    load: { perSecond: [1000, 100], phaseSeconds: [30, 3] },
    run: runSplit,
    judge: judgeSplit,
    print: printSplitReport,
    isWhole: isFaultless,
  }),
];
