/**
 * A node's weight is its share of the data relative to other members. It comes from an option or from the size of the
 * disk.
 */
import type { ClusterNode, Log } from '@kv/cluster-node';
import { sharersOf } from '@kv/cluster-node/internal';
import { diskSpaceOf } from '@kv/lsm-storage';
import { z } from 'zod';

interface WeightOptions {
  readonly weight?: number | 'disk' | undefined;
  readonly data: string;
}

const bounds = { min: 0.01, max: 1000 };
/** The schema of a weight in an option or a request. */
export const weightSchema: z.ZodNumber = z.number().min(bounds.min).max(bounds.max);
/** With `--weight disk`, a disk of this size gives a node the weight 1. */
const usualBytes = 100_000_000_000;
const agreeWithinMs = 10_000;

/**
 * Returns the weight that the options ask for, or undefined.
 * @param present the member's current weight. A difference of up to a fifth is ignored, because the size of some file
 *   systems varies
 */
export function weightIn({ weight, data }: WeightOptions, present = 0): number | undefined {
  if (weight !== 'disk') return weight;
  const size = Number((diskSpaceOf(data).total / usualBytes).toPrecision(2));
  const byDisk = Math.min(bounds.max, Math.max(bounds.min, size));
  return Math.abs(byDisk - present) > present / 5 ? byDisk : present;
}

/**
 * Requests a new weight if the option or the disk has changed since the last start. If the members do not agree in time, the next start
 * tries again. A node that shares its server's weight with other nodes keeps its weight, because the option would undo that split.
 */
export function updateWeight(
  member: Pick<ClusterNode, 'id' | 'topology' | 'changeMembers'>,
  config: WeightOptions,
  log: Pick<Log, 'warn'>,
): void {
  const self = member.topology.member(member.id);
  if (self === undefined) return;
  const sharers = sharersOf(member.topology.state, self);
  const present =
    sharers.length > 1 ? Number(sharers.reduce((sum, each) => sum + each.weight, 0).toPrecision(12)) : self.weight;
  const weight = weightIn(config, present);
  if (weight === undefined || weight === present) return;
  if (sharers.length > 1) {
    const reason = 'the nodes of this server divide its weight: change their weights with kv weight';
    return log.warn('weight-not-changed', { weight, present, reason });
  }
  member.changeMembers({ kind: 'weigh', name: self.name, weight }, agreeWithinMs, (result) => {
    if (result.outcome === 'changed') return;
    const reason = result.outcome === 'refused' ? result.error.message : result.outcome;
    log.warn('weight-not-changed', { weight, present: self.weight, reason });
  });
}
