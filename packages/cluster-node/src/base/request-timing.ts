/** Explains where the time of a client's request went. */
import type { Receipt, ReplicaAnswer } from '@kv/quorum';
import type { AwaitedReplica } from '@kv/wire/internal';

/** Timing notes that a coordinator keeps for one request. Most requests need no notes, because their receipt has the facts. */
export interface Timing {
  /** The time from the arrival of the request to its start, in milliseconds. */
  readonly waitMs?: number;
  /** The longest wait for a replica that the final receipt does not show. See {@link noteAwaited}. */
  awaited?: AwaitedReplica | undefined;
  /** The deleted and expired keys that a scan has passed. */
  deletedKeys?: number;
}

/** Keeps the longest wait of a request that has several rounds. */
export function noteAwaited(timing: Timing | undefined, awaited: AwaitedReplica | undefined): void {
  if (timing === undefined || awaited === undefined) return;
  if (timing.awaited === undefined || awaited.ms > timing.awaited.ms) timing.awaited = awaited;
}

export function noteDeletedKeys(timing: Timing | undefined, keys: number): void {
  if (timing !== undefined) timing.deletedKeys = (timing.deletedKeys ?? 0) + keys;
}

/**
 * Returns the replica that a request has waited for longest.
 * @param last the result of {@link awaitedIn} for its receipt
 */
export function longestAwaited(
  noted: AwaitedReplica | undefined,
  last: AwaitedReplica | undefined,
): AwaitedReplica | undefined {
  if (noted === undefined || last === undefined) return noted ?? last;
  // The wait for the owner of a forwarded change includes that owner's round, which the receipt shows.
  const outsideRoundMs = noted.ms - last.ms;
  return outsideRoundMs > last.ms ? noted : last;
}

/**
 * Returns the replica that held up one round. A write asks all owners at once, so it waits for the last answer that it needs. A
 * read asks them in the order of the receipt, so a silent owner before the last answer is one that it had to replace.
 * @param failedAfterMs the duration of the round, if it failed
 */
export function awaitedIn({ replicas }: Receipt, isRead: boolean, failedAfterMs?: number): AwaitedReplica | undefined {
  const silent = replicas.find(({ answer }) => answer === 'pending');
  if (silent !== undefined && failedAfterMs !== undefined) return { replica: silent.replica, ms: failedAfterMs };
  let last: ReplicaAnswer | undefined;
  for (const each of replicas) if ((each.latencyMs ?? -1) >= (last?.latencyMs ?? 0)) last = each;
  if (last === undefined) return undefined;
  const { hintFor, latencyMs: ms = 0 } = last;
  const replaced = isRead
    ? replicas.slice(0, replicas.indexOf(last)).find(({ answer }) => answer === 'pending')
    : replicas.find(({ replica, answer }) => replica === hintFor && answer === 'pending');
  return { replica: (replaced ?? last).replica, ms };
}
