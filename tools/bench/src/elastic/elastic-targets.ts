/** The figures of the suite `elastic`, as medians of its rounds, and the limits that they should keep. */
import type { Phase } from '../load/load.ts';
import { median } from '../measurement/median.ts';
import type { Saturation } from './elastic-events.ts';
import type { Round } from './elastic-run.ts';
import type { Measured } from './test-bed.ts';

/** The baseline runs first, because its capacity sets the steady load. */
export const engineNames = ['baseline', 'ours'] as const;
export type Engine = (typeof engineNames)[number];

export type Rounds = Readonly<Record<Engine, readonly Round[]>>;

/** Returns undefined if the round did not measure it. */
type Figure = (round: Round) => number | undefined;

interface Limits {
  readonly name: string;
  readonly better: 'less' | 'more';
  readonly must?: number;
  readonly aim?: number;
}

interface Target extends Limits {
  readonly figure: Figure;
  /** The median of the figure is divided by that of the baseline. */
  readonly isRelative?: true;
}

export interface ElasticTarget extends Limits, Readonly<Record<Engine, number | undefined>> {
  /** Undefined if ours was not measured. A figure without a `must` can only fall short of its aim. */
  readonly reached: 'aim' | 'must' | 'missed' | 'short of the aim' | undefined;
}

function ratio(dividend: number | undefined, divisor: number | undefined): number | undefined {
  return dividend === undefined || divisor === undefined || divisor === 0 ? undefined : dividend / divisor;
}

export const rateOf = (phase: Phase | undefined): number | undefined => ratio(phase?.done, phase?.seconds);
export const cpuPerCallUs = (phase: Measured): number | undefined => ratio(phase.nodesCpuUs, phase.done);

function medianOf(rounds: readonly Round[], figure: Figure): number | undefined {
  return median(rounds.flatMap((round) => figure(round) ?? []));
}

const joinSeconds: Figure = ({ realTime }) => realTime?.join?.joining.seconds;
const shareOfThree =
  (phase: keyof Saturation): Figure =>
  ({ saturation }) =>
    ratio(rateOf(saturation?.[phase]), rateOf(saturation?.before));

const targets: readonly Target[] = [
  {
    name: 'time to catch up ÷ time away',
    figure: ({ realTime }) => ratio(realTime?.failure?.catchingUp.seconds, realTime?.failure?.dead.seconds),
    better: 'less',
    must: 1,
    aim: 0.25,
  },
  { name: 'time of a join ÷ baseline', figure: joinSeconds, isRelative: true, better: 'less', must: 0.5 },
  {
    name: 'time of a join ÷ idle join',
    figure: (round) => ratio(joinSeconds(round), round.realTime?.idleJoin?.joining.seconds),
    better: 'less',
    aim: 2,
  },
  { name: 'throughput with a dead node ÷ three nodes', figure: shareOfThree('dead'), better: 'more', aim: 0.6 },
  {
    name: 'throughput while doubling ÷ three nodes',
    figure: shareOfThree('doubling'),
    better: 'more',
    must: 0.6,
    aim: 0.8,
  },
  { name: 'throughput of six nodes ÷ three nodes', figure: shareOfThree('after'), better: 'more', aim: 1.8 },
  {
    name: 'replicas moved ÷ the fewest that must move',
    figure: ({ realTime: { join } = {} }) =>
      join &&
      ratio(join.joining.takenCopies + join.leaving.takenCopies, join.joining.idealCopies + join.leaving.idealCopies),
    better: 'less',
    must: 1.05,
    aim: 1,
  },
];

/** Leaves out the targets for which neither engine has a figure. */
export function judgeElastic(rounds: Rounds): ElasticTarget[] {
  return targets.flatMap(({ figure, isRelative, ...limits }) => {
    const divisor = isRelative ? medianOf(rounds.baseline, figure) : 1;
    const baseline = ratio(medianOf(rounds.baseline, figure), divisor);
    const ours = ratio(medianOf(rounds.ours, figure), divisor);
    if (baseline === undefined && ours === undefined) return [];
    return [{ ...limits, baseline, ours, reached: ours === undefined ? undefined : reach(limits, ours) }];
  });
}

function reach({ better, must, aim }: Limits, measured: number): ElasticTarget['reached'] {
  const keeps = (limit: number): boolean => (better === 'less' ? measured <= limit : measured >= limit);
  if (aim !== undefined && keeps(aim)) return 'aim';
  if (must === undefined) return 'short of the aim';
  return keeps(must) ? 'must' : 'missed';
}
