/** The report of the suite `elastic`: as `--json` prints it, as text, and as a table of the manual. */
import { UsageError } from '../command-line.ts';
import { describeMachine, type Findings, type Run } from '../report/describe.ts';
import {
  alignColumns,
  formatDuration,
  formatMiB,
  formatNumber,
  formatSize,
  markdownTable,
} from '../report/formatting.ts';
import { memoryBudgetMib, type Round } from './elastic-run.ts';
import {
  cpuPerCallUs,
  type ElasticTarget,
  engineNames,
  type Figure,
  medianOf,
  type Rounds,
  rateOf,
  ratio,
} from './elastic-targets.ts';
import type { Measured } from './test-bed.ts';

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
  'only gets, no quota': ({ costs }) => costs.gets,
  'only puts, no quota': ({ costs }) => costs.puts,
  'no event': ({ steady }) => steady,
  'a node is dead': ({ failure }) => failure?.dead,
  'it catches up': ({ failure }) => failure?.catchingUp,
  'a fourth node joins': ({ join }) => join?.joining,
  'it leaves, no quota': ({ join }) => join?.leaving,
  'a fourth node joins, no load': ({ idleJoin }) => idleJoin?.joining,
  'three saturated nodes': ({ doubling }) => doubling?.before,
  'three more join, first minute': ({ doubling }) => doubling?.firstMinute,
  'three more join, the rest': ({ doubling }) =>
    doubling && doubling.joinSeconds > doubling.firstMinute.seconds ? doubling.restOfJoin : undefined,
};

const allRounds = (rounds: Rounds): Round[] => engineNames.flatMap((engine) => rounds[engine]);

/** True if every round was finished, no call failed, no read was stale and no write was lost. */
export function isWhole({ rounds, failures }: Pick<Found, 'rounds' | 'failures'>): boolean {
  const isFaultless = ({ failed, staleReads, lost }: Round): boolean =>
    staleReads + lost + Object.keys(failed).length === 0;
  return failures.length === 0 && allRounds(rounds).every(isFaultless);
}

/** The machine and the date are those of the last report. @throws UsageError if the reports measured different things */
export function combineReports(reports: readonly ElasticReport[]): ElasticReport {
  const conditions = new Set(
    reports.flatMap((report) =>
      allRounds(report.rounds).map((round) => `${describeConditions(report, round)}${report.quick ? ' (quick)' : ''}`),
    ),
  );
  if (conditions.size > 1) throw new UsageError(`the reports differ:\n${[...conditions].join('\n')}`);
  return reports.reduce((all, report) => ({
    ...report,
    versions: { ...all.versions, ...report.versions },
    rounds: {
      baseline: [...all.rounds.baseline, ...report.rounds.baseline],
      ours: [...all.rounds.ours, ...report.rounds.ours],
    },
    failures: [...all.failures, ...report.failures],
  }));
}

function describeConditions({ values, valueBytes }: Found, { perSecond, coresPerNode }: Round): string {
  const data = `${values.toLocaleString('en-US')} values of ${formatSize(valueBytes)} (${formatMiB(values * valueBytes)})`;
  const quota =
    coresPerNode === undefined
      ? 'The system allowed no CPU quotas, so a new node adds no capacity.'
      : `Each node has a CPU quota of ${coresPerNode} cores.`;
  const load = `The steady load is ${perSecond} operations per second, half of them writes.`;
  return `${data}, and a memory budget of ${memoryBudgetMib} MiB. ${quota} ${load}`;
}

const show = (value: number | undefined, format = formatNumber): string => (value === undefined ? '' : format(value));

/** The medians of the rounds, with a head. */
function tabulate(rounds: readonly Round[]): string[][] {
  const rows = Object.entries(phases).flatMap(([name, phaseOf]) => {
    const cell = (figure: (phase: Measured) => number | undefined, format?: (value: number) => string): string => {
      const ofRound: Figure = (round) => {
        const phase = phaseOf(round);
        return phase && figure(phase);
      };
      return show(medianOf(rounds, ofRound), format);
    };
    if (rounds.every((round) => phaseOf(round) === undefined)) return [];
    return [
      [
        name,
        cell(({ seconds }) => seconds),
        cell(rateOf),
        cell(({ p50Us }) => p50Us, formatDuration),
        cell(({ p99Us }) => p99Us, formatDuration),
        cell(cpuPerCallUs, formatDuration),
        cell(({ clientCpuUs, done }) => ratio(clientCpuUs, done), formatDuration),
      ],
    ];
  });
  return [['', 'seconds', 'calls/s', 'p50', 'p99', 'CPU/call: nodes', 'client'], ...rows];
}

function describeRounds(title: string, rounds: readonly Round[]): string[] {
  const doublingSeconds = medianOf(rounds, ({ doubling }) => doubling?.joinSeconds);
  const sum = (count: 'lost' | 'staleReads' | 'sloppyMisses'): number =>
    rounds.reduce((all, round) => all + round[count], 0);
  const failed = rounds.flatMap((round) => Object.entries(round.failed).map(([code, count]) => `${count} ${code}`));
  return [
    `\n${title}`,
    ...alignColumns(tabulate(rounds), 1),
    ...(doublingSeconds === undefined ? [] : [`the doubling took ${formatNumber(doublingSeconds)} s`]),
    `failed calls: ${failed.join(', ') || 0}, lost writes: ${sum('lost')}, stale reads: ${sum('staleReads')}, ` +
      `reads that missed a sloppy write: ${sum('sloppyMisses')}`,
  ];
}

export function describeRound(name: string, round: Round): string[] {
  return describeRounds(`${name}, at --rate ${round.perSecond}`, [round]);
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
  length === 1 ? 'one round' : `medians of ${length} rounds`;

/** The table of the manual: the phases of this checkout. */
export function makeElasticTables(report: ElasticReport): string {
  const { rounds, versions, platform, startedAt } = report;
  const [first] = rounds.ours;
  if (first === undefined) throw new Error('the report has no round of this checkout');
  const [head = [], ...rows] = tabulate(rounds.ours);
  return [
    describeConditions(report, first),
    '',
    ...markdownTable(head, rows),
    '',
    `${versions.ours}: ${describeCount(rounds.ours)}. Measured on ${startedAt.slice(0, 10)}. ${describeMachine(platform)}.`,
  ].join('\n');
}
