import { useMemo } from 'preact/hooks';
import type { History } from '../api/types.ts';
import { useIsVisible, useLoad } from '../base/hooks.ts';
import { joinSamples, type Sample, samplesIn, type Span } from './history.ts';
import type { ViewProps } from './view-props.ts';

export interface Charted {
  readonly samples: readonly Sample[];
  /** The names of the members whose history is not part of the samples. */
  readonly missing: readonly string[];
  /** Why the members' history could not be loaded. The samples then have only what the page has seen itself. */
  readonly error: Error | undefined;
}

/** It is below the five minutes for which the page keeps its own samples, so that the two overlap. */
const reloadMs = 2 * 60_000;

/** Joins the live samples with the history of one member, or of all. */
export function useHistory(
  { session, cluster }: ViewProps,
  span: Span,
  live: readonly Sample[],
  member?: string,
): Charted {
  const path = `v1/cluster/history?${new URLSearchParams({ span, ...(member && { member }) }).toString()}`;
  const isVisible = useIsVisible();
  const { value, error } = useLoad(
    async (signal) => {
      if (!isVisible) return undefined;
      const history = await session.connection.json<History>(path, { signal });
      return { past: samplesIn(history, Date.now()), missing: history.missing };
    },
    [path, isVisible],
    [Math.floor((cluster.answeredAtMs ?? 0) / reloadMs), cluster.returns, Number(cluster.status?.ready)],
  );
  const samples = useMemo(() => joinSamples(value?.past ?? [], live, span), [value, live, span]);
  return { samples, missing: value?.missing ?? [], error };
}
