/**
 * A node's weight is its share of the data relative to other members. It comes from an option or from the size of the
 * disk.
 */
import type { ClusterNode, Log } from '@kv/cluster-node';
import { diskSpaceOf } from '@kv/lsm-storage';
import { z } from 'zod';

interface WeightOptions {
  readonly weight?: number | 'disk' | undefined;
  readonly data: string;
}

const bounds = { min: 0.01, max: 1000 };
/** A weight in an option or a request. */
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
 * Asks the members for another weight if the option or the disk has changed since the last start. If they do not agree in time, the next
 * start asks them again.
 */
export function updateWeight(
  member: Pick<ClusterNode, 'id' | 'topology' | 'changeMembers'>,
  config: WeightOptions,
  log: Pick<Log, 'warn'>,
): void {
  const self = member.topology.member(member.id);
  const weight = weightIn(config, self?.weight);
  if (weight === undefined || self === undefined || self.weight === weight) return;
  member.changeMembers({ kind: 'weigh', name: self.name, weight }, agreeWithinMs, (result) => {
    if (result.outcome === 'changed') return;
    const reason = result.outcome === 'refused' ? result.error.message : result.outcome;
    log.warn('weight-not-changed', { weight, present: self.weight, reason });
  });
}
