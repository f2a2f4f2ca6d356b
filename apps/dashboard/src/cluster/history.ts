/** Figures over time, for the charts: the samples that the page takes each second, and the history that the members keep. */
import type { ClusterActivity, History } from '../api/types.ts';
import { type Member, sumOf } from './members.ts';

export type Figure =
  | 'reads'
  | 'writes'
  | 'failed'
  | 'refused'
  | 'p50'
  | 'p99'
  | 'wait'
  | 'replicaReads'
  | 'cacheHits'
  | 'cacheMisses'
  | 'diskWritten'
  | 'diskReads'
  | 'diskSyncs'
  | 'hints';

/** A figure that is absent makes a gap in its line. */
export type Sample = { readonly atMs: number } & { readonly [figure in Figure]?: number | undefined };

export type Span = '5m' | '1h';

/** `stepMs` is the length of the members' periods. */
const spans = {
  '5m': { lengthMs: 5 * 60_000, stepMs: 5000 },
  '1h': { lengthMs: 60 * 60_000, stepMs: 30_000 },
} as const;

/** @param atMs the time in the browser: the answering node can change, and its clock with it */
export function sampleOf(
  {
    total,
    operations,
    refusedPerSecond,
    waitP99Ms,
  }: Pick<ClusterActivity, 'total' | 'operations' | 'refusedPerSecond' | 'waitP99Ms'>,
  members: readonly Member[],
  atMs: number,
): Sample {
  return {
    atMs,
    reads: succeeded(operations.read) + succeeded(operations.scan),
    writes: succeeded(operations.write),
    failed: total.failedPerSecond,
    refused: refusedPerSecond,
    p50: total.p50Ms,
    p99: total.p99Ms,
    wait: waitP99Ms,
    replicaReads: sumOf(members, ({ storage }) => storage.replicaReadsPerSecond),
    cacheHits: sumOf(members, ({ storage }) => storage.cacheHitsPerSecond),
    cacheMisses: sumOf(members, ({ storage }) => storage.cacheMissesPerSecond),
    diskWritten: sumOf(members, ({ storage }) => storage.diskWrittenBytesPerSecond),
    diskReads: sumOf(members, ({ storage }) => storage.diskReadsPerSecond),
    diskSyncs: sumOf(members, ({ storage }) => storage.diskSyncsPerSecond),
    hints: sumOf(members, ({ hints }) => hints.count),
  };
}

/** A node counts the failed requests among all requests. The chart has a line of its own for them. */
function succeeded({ perSecond, failedPerSecond }: ClusterActivity['total']): number {
  return Math.max(0, perSecond - failedPerSecond);
}

/** The page keeps its own samples for five minutes. */
export function withSample(live: readonly Sample[], sample: Sample): Sample[] {
  return [...live.filter(({ atMs }) => atMs > sample.atMs - spans['5m'].lengthMs && atMs < sample.atMs), sample];
}

/** @param nowMs the time in the browser, to which the samples are shifted */
export function samplesIn(history: History, nowMs: number): Sample[] {
  return history.samples.map((sample) => ({
    atMs: sample.atMs - history.atMs + nowMs,
    reads: sample.readsPerSecond,
    writes: sample.writesPerSecond,
    failed: sample.failedPerSecond,
    refused: sample.refusedPerSecond,
    p50: sample.p50Ms,
    p99: sample.p99Ms,
    wait: sample.waitP99Ms,
    replicaReads: sample.replicaReadsPerSecond,
    cacheHits: sample.cacheHitsPerSecond,
    cacheMisses: sample.cacheMissesPerSecond,
    diskWritten: sample.diskWrittenBytesPerSecond,
    diskReads: sample.diskReadsPerSecond,
    diskSyncs: sample.diskSyncsPerSecond,
    hints: sample.hints,
  }));
}

/**
 * Fills the times without live samples from the members' history. Live samples go first: they are finer, and they include
 * members that have stopped since. A sample without figures marks each gap.
 */
export function joinSamples(past: readonly Sample[], live: readonly Sample[], span: Span): Sample[] {
  const { lengthMs, stepMs } = spans[span];
  const filling = past.filter(({ atMs }) => live.every((sample) => Math.abs(sample.atMs - atMs) > stepMs / 2));
  const all = [...filling, ...live].sort((a, b) => a.atMs - b.atMs);
  const startMs = (all.at(-1)?.atMs ?? 0) - lengthMs;
  return all
    .filter(({ atMs }) => atMs > startMs)
    .flatMap((sample, at, kept) => {
      const beforeMs = kept[at - 1]?.atMs ?? sample.atMs;
      return sample.atMs - beforeMs > 2 * stepMs ? [{ atMs: beforeMs + 1 }, sample] : [sample];
    });
}
