/** How much of the data a node is to get, compared with the others: as its options say, or as large as its disk is. */
import type { ClusterNode, Log } from '@kv/cluster-node';
import { diskSpaceOf } from '@kv/lsm-storage';
import { z } from 'zod';
import type { Config } from './config.ts';

const bounds = { least: 0.01, most: 1000 };
/** A weight in an option or a request. */
export const weightSchema: z.ZodNumber = z.number().min(bounds.least).max(bounds.most);
/** With `--weight disk`, a disk of this size gives a node the weight 1. */
const usualBytes = 100_000_000_000;
const agreeWithinMs = 10_000;

/**
 * The weight that the options ask for; undefined if they name none.
 * @param present what it has as a member. A disk that differs by a fifth at most changes nothing: the size of some file systems varies
 */
export function weightIn({ weight, data }: Pick<Config, 'weight' | 'data'>, present = 0): number | undefined {
  if (weight !== 'disk') return weight;
  const size = Number((diskSpaceOf(data).total / usualBytes).toPrecision(2));
  const byDisk = Math.min(bounds.most, Math.max(bounds.least, size));
  return Math.abs(byDisk - present) > present / 5 ? byDisk : present;
}

/**
 * Asks the members for another weight if the option or the disk has changed since the last start. If they do not agree in time, the next
 * start asks them again.
 */
export function tellWeight(
  member: Pick<ClusterNode, 'id' | 'topology' | 'changeMembers'>,
  config: Pick<Config, 'weight' | 'data'>,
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
