import { answersNeeded, majority } from '@kv/quorum';
import type { TopologyKeyspace } from '@kv/wire';
import { isCentreLevel } from '@kv/wire/internal';
import type { ReadOptions } from '../values/options.ts';

/** Returns the options for a read that a write depends on. The read asks at least a majority, because a single replica may be stale. */
export function carefulRead({
  readLevel: level,
  replicas,
}: Pick<TopologyKeyspace, 'readLevel' | 'replicas'>): Pick<ReadOptions, 'r' | 'level'> {
  if (isCentreLevel(level)) return { r: undefined, level: level === 'local-one' ? 'local-quorum' : level };
  return { r: Math.max(answersNeeded({ name: 'r', level }, replicas), majority(replicas)), level: undefined };
}
