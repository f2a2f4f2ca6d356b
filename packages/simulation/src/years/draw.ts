/** The settings of a seed of the scenario `years`. */
import { optionsOf } from '../overload/draw.ts';
import type { ScenarioOptions } from '../scenario/options.ts';

const hourMs = 3_600_000;

/** The default number of joins and departures. */
export const defaultChanges = 200;
/** The wall clocks jump by this much after each change, so 3,000 changes take nearly three years. */
export const leapMs: number = 8 * hourMs;
export const changesKeptMs: number = 24 * hourMs;
/** The nodes' `--heal-after`. */
export const healAfterMs = 2000;

export const partitions = 8;
export const memtableBytes: number = 2 ** 17;
export const cacheBytes: number = 2 ** 17;

/** The nodes use the product's defaults, with changes that let a short run fill memtables and sibling contexts, and purge often. */
export function yearsOptions(seed: number): ScenarioOptions {
  const { cluster, keyspaces, ...rest } = optionsOf(seed, { nodes: 3 }, 'years');
  const purge = { afterMs: hourMs, intervalMs: 10_000 };
  const contexts = { maxEntries: 4, writes: 4 };
  return {
    ...rest,
    cluster: { ...cluster, partitions, memtableBytes, cacheBytes, compress: false, jobWaitMs: 1, purge, contexts },
    keyspaces: keyspaces.map((each) => ({ ...each, sloppy: false, changesKeptMs })),
  };
}
