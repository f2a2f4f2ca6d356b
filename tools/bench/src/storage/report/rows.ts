/** One row per workload, size of values and engine: the medians over the rounds. */
import { groupRounds, medians } from '../../report/samples.ts';
import { type EngineName, engineNames } from '../engines/bench-engine.ts';
import type { Sample } from '../run/campaign.ts';
import { workloads } from '../workloads/all-workloads.ts';

export interface Row {
  readonly workload: string;
  readonly valueBytes: number;
  readonly engine: EngineName;
  readonly rounds: number;
  readonly operations: number;
  readonly seconds: number;
  readonly opsPerSecond: number;
  /** The operations per second of each round. */
  readonly rates: readonly number[];
  readonly p50Us?: number;
  readonly p99Us?: number;
  readonly writeAmplification?: number;
  readonly spaceAmplification?: number;
  /** The largest resident set that was sampled, and the high-water mark of the whole process. */
  readonly peakRssBytes: number;
  readonly highWaterRssBytes?: number;
  readonly eventLoopDelayP99Ms?: number;
  /** What the row is about, where that is not operations per second; its unit is that of the figure's target. */
  readonly figure?: number;
  readonly debt?: string;
  readonly options: string;
}

/** By size, then in the order of the workloads, engines side by side. */
export function makeRows(samples: readonly Sample[]): Row[] {
  const names = workloads.map(({ name }) => name);
  return groupRounds(samples, names, engineNames).map(makeRow);
}

function makeRow(rounds: readonly [Sample, ...Sample[]]): Row {
  const [{ workload, valueBytes, engine, measurement }] = rounds;
  const figures = medians(
    rounds.map((round) => round.measurement),
    [
      'operations',
      'seconds',
      'opsPerSecond',
      'p50Us',
      'p99Us',
      'writeAmplification',
      'spaceAmplification',
      'peakRssBytes',
      'highWaterRssBytes',
      'eventLoopDelayP99Ms',
      'figure',
    ],
  );
  const { debt, options } = measurement;
  return {
    workload,
    valueBytes,
    engine,
    rounds: rounds.length,
    rates: rounds.map((round) => round.measurement.opsPerSecond),
    ...figures,
    ...(debt !== undefined && { debt }),
    options,
  };
}
