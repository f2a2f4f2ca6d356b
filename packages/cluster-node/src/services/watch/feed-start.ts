/** Finds the places in the journals at which a new feed begins. */
import { majority } from '@kv/quorum';
import type { TopologyKeyspace } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { everyKey, positionsPerMs } from '../../replica/watch/journal.ts';
import { askJournal, type AskMemberParts } from './ask-member.ts';
import { journalStart } from './brief-places.ts';
import { type FeedCursorParts, type Progress, sharesPosition } from './feed-cursor.ts';
import { narrowTo } from './feed-sources.ts';
import type { LostJournals } from './lost-journals.ts';
import { watchedOwners } from './watch-level.ts';

export interface FeedStartParts extends AskMemberParts, FeedCursorParts, Uses<'self'> {
  readonly lost: Pick<LostJournals, 'calmFrom'>;
}

export interface FeedStart {
  readonly keyspace: TopologyKeyspace;
  /** See `KeyspaceJournal.since`. */
  readonly since: number;
  readonly prefix: Uint8Array;
  readonly startsNow: boolean;
}

/** A silent member begins this long before the time of the others, because its own time may be a little behind. */
const silentMarginMs = 1000;

/** Resolves to undefined if the feed must wait for a member. */
export async function startOfFeed(
  parts: FeedStartParts,
  { keyspace, since, prefix, startsNow }: FeedStart,
): Promise<Progress | undefined> {
  const topology = parts.topology();
  const { state } = topology;
  const holders = narrowTo(parts, keyspace.id, prefix);
  const isNarrow = holders !== undefined;
  const ends = await Promise.all(
    [...(holders ?? state.members.map(({ id }) => id))].map(async (id) => {
      // The end of a quiet journal may be from before the last move. The loss of its member would then reset a long listing.
      const advances = !isNarrow && (sharesPosition(parts) || (parts.lost.calmFrom(id) ?? 0) > 0);
      const message = { type: 'journal-read', since, prefix: everyKey.prefix, waitMs: 0, advances } as const;
      let code: string | undefined;
      const reply = await askJournal(parts, id, keyspace.id, message, (failure) => (code = failure));
      return { id, end: reply?.through, nowMs: reply?.expiries?.certainMs, hasNoJournal: code === 'NOT_READY' };
    }),
  );
  const silent = ends.filter(({ end }) => end === undefined);
  const heard = new Set(ends.flatMap(({ id, end }) => (end === undefined ? [] : id)));
  // Each later write that a majority stores has an entry at a member that has answered. So the time of a silent one need not be exact.
  const skipsPast =
    startsNow && silent.length > 0 && hasMajorities(parts, topology, keyspace, heard, isNarrow ? prefix : undefined);
  // Otherwise a silent member's journal is read from the start, which causes a reset if early entries are missing. So wait for a live
  // member that is about to begin its journal.
  const areFew = silent.length <= keyspace.replicas - majority(keyspace.replicas);
  const mustWait = silent.some(({ id, hasNoJournal }) => parts.stateOf(id) === 'alive' && (hasNoJournal || !areFew));
  if (mustWait && !skipsPast) return undefined;
  const nowMs = Math.min(...ends.flatMap((each) => each.nowMs ?? []));
  const position = skipsPast ? Math.max(0, nowMs - silentMarginMs) * positionsPerMs : 0;
  const placed = isNarrow || skipsPast ? ends : ends.filter(({ id }) => heard.has(id));
  return {
    places: new Map(placed.map(({ id, end = { ...journalStart, position } }) => [id, end])),
    ...{ isNarrow, known: state.epoch, lastFormer: state.elastic?.former.at(-1) },
  };
}

/**
 * True if these members include a majority of the watched owners of each key.
 * @param tagged a prefix with a hash tag. Only its partition counts
 */
function hasMajorities(
  { self }: FeedStartParts,
  topology: PlacedTopology,
  keyspace: TopologyKeyspace,
  members: ReadonlySet<string>,
  tagged: Uint8Array | undefined,
): boolean {
  const partitions = tagged ? [topology.partitionOf(tagged)] : new Array(topology.state.partitions).keys();
  return Iterator.from(partitions).every((partition) => {
    const { replicas, needed } = watchedOwners({ topology, keyspace, partition }, self);
    return replicas.filter((owner) => members.has(owner)).length >= needed;
  });
}
