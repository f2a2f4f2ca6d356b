/** The figures of the whole cluster over time, for the charts. Nodes keep no history, so it begins when the page opens. */
import type { ClusterActivity } from '../api/types.ts';
import { type Member, sumOf } from './members.ts';

export type Figure =
  | 'reads'
  | 'writes'
  | 'failed'
  | 'refused'
  | 'p50'
  | 'p99'
  | 'replicaReads'
  | 'cacheHits'
  | 'cacheMisses'
  | 'diskWritten'
  | 'diskReads'
  | 'diskSyncs'
  | 'hints';

/** A figure that is absent makes a gap in its line. */
export type Sample = { readonly atMs: number } & { readonly [figure in Figure]?: number | undefined };

export const keptMs = 5 * 60_000;
/** A line does not bridge a longer time without samples. */
const longestStepMs = 6000;

/** @param atMs the time in the browser: the answering node can change, and its clock with it */
export function sampleOf(
  { total, operations, refusedPerSecond }: ClusterActivity,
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

export function withSample(history: readonly Sample[], sample: Sample): Sample[] {
  const kept = history.filter(({ atMs }) => atMs > sample.atMs - keptMs && atMs < sample.atMs);
  const lastMs = kept.at(-1)?.atMs ?? sample.atMs;
  return [...kept, ...(sample.atMs - lastMs > longestStepMs ? [{ atMs: lastMs + 1 }] : []), sample];
}
