import type { Strategies } from '@kv/cluster-node';
import { mergeWithFloors } from '@kv/cluster-node/internal';
import { writeSibling } from '@kv/quorum';
import type { ContextLimits } from '../options/cluster-options.ts';

export function withContextLimits(defaults: Strategies, limits: ContextLimits | undefined): Strategies {
  if (limits === undefined) return defaults;
  const { maxEntries, writes } = limits;
  const siblings: Strategies['siblings'] = {
    maxEntries,
    merge: (a, b) => mergeWithFloors(a, b, { writes }),
    write: (set, write) => writeSibling(set, write, { writes }),
  };
  return { ...defaults, siblings };
}
