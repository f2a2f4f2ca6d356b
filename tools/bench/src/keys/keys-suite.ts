/** `npm run bench -- keys`: shows what a crash costs a node that has many keys. */
import { mkdirSync } from 'node:fs';
import {
  type CommonArguments,
  commandLine,
  integer,
  memoryBudget,
  names,
  option,
  optional,
  path,
  UsageError,
} from '../command-line.ts';
import { withFolder } from '../measurement/directory.ts';
import { alignColumns, formatDuration, formatMiB, formatNumber } from '../report/formatting.ts';
import type { Suite } from '../suite.ts';
import { type Build, buildKinds, type Builds, callers, type KeysRequest, runKeys } from './keys-run.ts';

type KeysArguments = KeysRequest & CommonArguments & { readonly keep: string | undefined };
type KeysReport = Builds & Pick<KeysRequest, 'keys' | 'memoryBudgetMib'>;

export const keysSuite: Suite<KeysArguments, KeysReport> = {
  name: 'keys',
  summary: 'the start of a node with many keys after a crash, and its gets while it builds its hash trees',
  commandLine: commandLine({
    keys: option('--keys N', 'how many small pairs the node has', integer(1e9), 5_000_000, 50_000),
    memoryBudgetMib: option('--memory-budget MIB', 'of the node', memoryBudget, 512, 16),
    builds: option('--builds KINDS', `idle, or busy with ${callers} callers`, names(buildKinds), buildKinds.join()),
    seconds: option('--seconds N', 'how long gets are measured after the busy build', integer(600), 15, 1),
    keep: optional('--keep DIR', 'load the keys into this folder, and keep it for later runs', path),
    program: optional('--program FILE', 'the main script of another release of the node', path),
  }),
  async measure(args, { say, signal }) {
    if (process.platform !== 'linux') throw new UsageError('this suite needs Linux');
    const { keys, memoryBudgetMib, keep } = args;
    const run = (folder: string): Promise<Builds> => runKeys(args, folder, say, signal);
    if (keep !== undefined) mkdirSync(keep, { recursive: true });
    return { keys, memoryBudgetMib, ...(await (keep === undefined ? withFolder(args.data, run) : run(keep))) };
  },
  print: (report, print) => describeKeys(report).forEach((line) => print(line)),
};

function describeKeys({ keys, memoryBudgetMib, idle, busy }: KeysReport): string[] {
  const seconds = (value: number): string => `${formatNumber(value)} s`;
  const rowOf = (kind: string, build: Build): string[] => [
    kind,
    ...[build.servingSeconds, build.builtSeconds, build.mainThreadSeconds, build.minorCollectionSeconds].map(seconds),
    formatMiB(build.memoryBytes),
  ];
  const head = ['after a crash', 'serves after', 'trees built after', 'main thread', 'minor collections', 'memory'];
  const rows = [head, ...(idle ? [rowOf('idle', idle)] : []), ...(busy ? [rowOf('busy', busy)] : [])];
  const lines = [`\n${formatNumber(keys)} keys, a memory budget of ${memoryBudgetMib} MiB\n`, ...alignColumns(rows, 1)];
  if (busy === undefined) return lines;
  const { getsDuring, getsAfter } = busy;
  const gets = Object.entries({ 'during the build': getsDuring, 'after it': getsAfter }).map(([when, speed]) => [
    when,
    formatNumber(speed.opsPerSecond),
    formatDuration(speed.p99Us),
  ]);
  return [
    ...lines,
    '',
    ...alignColumns([[`gets of ${callers} callers`, 'a second', 'p99'], ...gets], 1),
    `\nduring ÷ after: ${formatNumber(getsDuring.opsPerSecond / getsAfter.opsPerSecond)}`,
  ];
}
