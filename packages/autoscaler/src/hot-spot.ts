/** More members cannot divide the load of a hot spot. They relieve its owners only of other keys, and each brings less relief than the last. */
import type { Group } from './group.ts';
import { meanOf } from './history.ts';
import type { Measure } from './options.ts';

/** Growth ends when other keys cause less than this share of the owners' load. */
const minOtherShare = 1 / 6;
/** One owner may coordinate all requests for a hot spot. But the hot spot loads the disks of all its owners. */
const processorMeasures: readonly Measure[] = ['operations', 'loop', 'overloaded'];

/**
 * Returns the size at which the owners of the hot spot reach the target, or have little else to lose. Returns undefined unless the hot
 * spot causes most of their load, and only they are above the target.
 */
export function sizeBesideHotSpot(measure: Measure, { history, placement, situation }: Group): number | undefined {
  const { hotSpot, copies = 1 } = situation;
  if (hotSpot === undefined || measure === 'disk') return undefined;
  const sorted = history.recent[measure].members.toSorted((a, b) => b - a);
  const [peak = 0] = sorted;
  // The shares of all requests that one owner gets for the hot spot, and for other keys.
  const allOthers = (1 - hotSpot.share) * placement.newWeight;
  const [hot, others] = [hotSpot.share / copies, allOthers * placement.at(placement.members).busiest];
  if (peak <= 1 || hot < others || meanOf(sorted.slice(copies)) > 1) return undefined;
  const othersAtTarget = (hot + others) / peak - hot;
  return placement.sizeFor(allOthers / Math.max(othersAtTarget, (hot * minOtherShare) / (1 - minOtherShare)));
}

/** False if the load of the busiest member has another cause than the hot spot, such as a slow disk or a greedy client. */
export function isHotSpotCause(measure: Measure, { history, situation }: Group): boolean {
  const { hotSpot, loads, copies = 1 } = situation;
  const { members, peak } = history.recent[measure];
  const owners = hotSpot?.owners;
  const ofOwners = members.filter((_, at) => owners === undefined || owners.includes(loads[at]?.name ?? ''));
  if (!ofOwners.includes(peak)) return false;
  const busyOwners = ofOwners.filter((each) => each > 1).length;
  return processorMeasures.includes(measure) || busyOwners >= Math.min(2, owners?.length ?? copies);
}
