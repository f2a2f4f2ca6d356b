/** The report of the suite `elastic`: as `--json` prints it, as text, and as a table of the manual. */
import { describeMachine, type Findings, type Run } from '../report/describe.ts';
import {
  alignColumns,
  formatDuration,
  formatMiB,
  formatNumber,
  formatRounds,
  formatSize,
  markdownTable,
} from '../report/formatting.ts';
import { memoryBudgetMib, type Round } from './elastic-run.ts';
import { cpuPerCallUs, type ElasticTarget, engineNames, type Rounds, rateOf } from './elastic-targets.ts';
import type { Measured } from './test-bed.ts';
import { type Checks, isFaultless } from './under-load.ts';

export interface ElasticReport extends Run {
  readonly suite: 'elastic';
  readonly values: number;
  readonly valueBytes: number;
  readonly rounds: Rounds;
  /** The rounds that could not be finished. */
  readonly failures: readonly string[];
  readonly targets: readonly ElasticTarget[];
  readonly plot: string;
}

type Found = Findings<ElasticReport>;

const phases: Readonly<Record<string, (round: Round) => Measured | undefined>> = {
  'no event': ({ realTime }) => realTime?.steady,
  'a node is dead': ({ realTime }) => realTime?.failure?.dead,
  'a fourth node joins, no load': ({ realTime }) => realTime?.idleJoin?.joining,
  'slow clocks: three saturated nodes': ({ saturation }) => saturation?.before,
  'slow clocks: one of them is dead': ({ saturation }) => saturation?.dead,
  'slow clocks: three more join': ({ saturation }) => saturation?.doubling,
  'slow clocks: six saturated nodes': ({ saturation }) => saturation?.after,
};

const columns: readonly [string, (phase: Measured) => number | undefined, format?: typeof formatNumber][] = [
  ['seconds', ({ seconds }) => seconds],
  ['calls/s', rateOf],
  ['p50', ({ p50Us }) => p50Us, formatDuration],
  ['p99', ({ p99Us }) => p99Us, formatDuration],
  ['CPU/call', cpuPerCallUs, formatDuration],
  ['machine busy, %', ({ machineShare }) => 100 * machineShare],
];

const allRounds = (rounds: Rounds): Round[] => engineNames.flatMap((engine) => rounds[engine]);
const checksOf = ({ realTime, saturation }: Round): Checks[] => [realTime ?? [], saturation ?? []].flat();

/** True if every round was finished, no call failed, no read was stale and no write was lost. */
export function isWhole({ rounds, failures }: Pick<Found, 'rounds' | 'failures'>): boolean {
  return failures.length === 0 && allRounds(rounds).flatMap(checksOf).every(isFaultless);
}

function describeConditions({ values, valueBytes }: Found, { realTime, saturation, slowdown }: Round): string {
  const data = `${values.toLocaleString('en-US')} values of ${formatSize(valueBytes)} (${formatMiB(values * valueBytes)})`;
  const load = realTime ? ` The steady load is ${realTime.perSecond} calls per second.` : '';
  const clocks = saturation ? ` Slow clocks run ${slowdown} times slower.` : '';
  return `${data}, and a memory budget of ${memoryBudgetMib} MiB.${load}${clocks}`;
}

const show = (value: number | undefined, format = formatNumber): string => (value === undefined ? '' : format(value));

/** Each phase by its name, with its measurement from each round. */
type Phases = Readonly<Record<string, readonly Measured[]>>;

const phasesOf = (rounds: readonly Round[]): Phases =>
  Object.fromEntries(Object.entries(phases).map(([name, of]) => [name, rounds.flatMap((round) => of(round) ?? [])]));

/** The medians and ranges, with a head. */
function tabulate(measured: Phases): string[][] {
  const rows = Object.entries(measured).filter(([, all]) => all.length > 0);
  const cellsOf = (all: readonly Measured[]): string[] =>
    columns.map(([, figure, format]) => {
      const values = all.flatMap((phase) => figure(phase) ?? []);
      return values.length === 0 ? '' : formatRounds(values, format);
    });
  return [['', ...columns.map(([title]) => title)], ...rows.map(([name, all]) => [name, ...cellsOf(all)])];
}

export function describeRounds(title: string, rounds: readonly Round[]): string[] {
  return describePhases(title, phasesOf(rounds), rounds.flatMap(checksOf));
}

export function describePhases(title: string, measured: Phases, checks: readonly Checks[]): string[] {
  const sum = (count: 'lost' | 'staleReads' | 'sloppyMisses'): number =>
    checks.reduce((all, each) => all + each[count], 0);
  const failed = checks.flatMap((each) => Object.entries(each.failed).map(([code, count]) => `${count} ${code}`));
  return [
    `\n${title}`,
    ...alignColumns(tabulate(measured), 1),
    `failed calls: ${failed.join(', ') || 0}, lost writes: ${sum('lost')}, stale reads: ${sum('staleReads')}, ` +
      `reads that missed a sloppy write: ${sum('sloppyMisses')}`,
  ];
}

function tabulateTargets(targets: readonly ElasticTarget[]): string[][] {
  const rows = targets.map(({ name, baseline, ours, better, must, aim, reached = '' }) => {
    const limit = (value: number): string => `${better === 'less' ? '≤' : '≥'} ${value}`;
    return [name, show(baseline), show(ours), show(must, limit), show(aim, limit), reached];
  });
  return [['', ...engineNames, 'must', 'aim', 'reached'], ...rows];
}

export function describeConclusion(report: Found): string[] {
  const { rounds, targets, failures, plot } = report;
  const [first] = allRounds(rounds);
  return [
    ...engineNames
      .filter((engine) => rounds[engine].length > 0)
      .flatMap((engine) => describeRounds(`${engine}, ${describeCount(rounds[engine])}`, rounds[engine])),
    ...(first === undefined ? [] : [`\n${describeConditions(report, first)}\n`]),
    ...alignColumns(tabulateTargets(targets), 1),
    ...failures.map((failure) => `failed: ${failure}`),
    `plot: ${plot}`,
  ];
}

const describeCount = ({ length }: readonly Round[]): string =>
  length === 1 ? 'one round' : `medians and ranges of ${length} rounds`;

/** The table of the manual: the phases of this checkout. */
export function makeElasticTables(report: ElasticReport): string {
  const { rounds, versions, platform, startedAt } = report;
  const [first] = rounds.ours;
  if (first === undefined) throw new Error('the report has no round of this checkout');
  const [head = [], ...rows] = tabulate(phasesOf(rounds.ours));
  return [
    describeConditions(report, first),
    '',
    ...markdownTable(head, rows),
    '',
    `${versions.ours}: ${describeCount(rounds.ours)}. Measured on ${startedAt.slice(0, 10)}. ${describeMachine(platform)}.`,
  ].join('\n');
}
