/** Reads from the receipt of a failed write whether full disks were its cause. */
import type { Receipt, ReplicaAnswer } from '@kv/quorum';

/** True if every replica that was up refused because its disk is full, or if these refusals alone ruled out a quorum. */
export function failedForDiskSpace({ needed, replicas }: Receipt): boolean {
  const others = replicas.filter((replica) => !isFull(replica));
  if (others.length === replicas.length) return false;
  if (others.every(({ answer }) => answer === 'down')) return true;
  return others.length < needed && others.every(({ answer }) => answer !== 'refused');
}

/** Returns a clause for an error message, or `undefined` if no replica refused because its disk is full. */
export function describeFullDisks({ replicas }: Receipt): string | undefined {
  const full = replicas.filter(isFull).length;
  if (full === 0) return undefined;
  return full === 1 ? 'the disk of 1 replica is full' : `the disks of ${full} replicas are full`;
}

function isFull({ reason }: ReplicaAnswer): boolean {
  return reason === 'DISK_FULL';
}
