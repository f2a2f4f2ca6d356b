/** Converts between a cursor and the progress of a watcher, and chooses the form of the cursor. See docs/formats/journal.md. */
import { type ChangesCursor, crc32, defaultFounding, features, type TopologyState } from '@kv/wire';
import type { BriefPlaces } from '@kv/wire/internal';
import type { Handshake } from '../../cluster/calls/handshake.ts';
import { journalOf } from '../../cluster/topology/journal-settings.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import {
  journalStart,
  maxListed,
  type Place,
  type Reported,
  sharedPositions,
  sharePosition,
  tagOf,
  tagsOf,
} from './brief-places.ts';

export interface FeedCursorParts {
  readonly handshake: Pick<Handshake, 'founding' | 'knowsFeature'>;
  readonly topology: () => PlacedTopology;
  /** Up to this many members, a cursor has the exact position of each. Default 16. */
  readonly exactMembers?: number | undefined;
}

/** How far a watcher has come. */
export interface Progress {
  /** By member. It may name members that have left after `lastFormer`. */
  readonly places: ReadonlyMap<string, Place>;
  /**
   * True if the members without a place have no entry for the watcher from the epochs up to `known`. Otherwise they are read from their
   * first entry.
   */
  readonly isNarrow: boolean;
  /** The epoch whose members the places refer to. */
  readonly known: number;
  readonly lastFormer: string | undefined;
  /** See `ChangesCursor.epoch`. */
  readonly settled: number;
  /** See `BriefPlaces.unread`. */
  readonly unread: number;
}

/** The fields that all cursors of one watcher have in common. */
export type CursorOrigin = Pick<ChangesCursor, 'keyspaceId' | 'since' | 'filter'>;

/** True if the members must move the ends of their journals with the time, so that they can share a position. */
export function sharesPosition({ exactMembers = 16, topology }: FeedCursorParts): boolean {
  return topology().state.members.length > exactMembers;
}

/** A member that has not been heard does not count: if it turns out to be of an earlier release, it answers a brief cursor with `reset`. */
export function hasEarlierRelease({ handshake, topology }: FeedCursorParts): boolean {
  return topology().state.members.some(({ id }) => !handshake.knowsFeature(id, features.release4, true));
}

/** Returns the members that have left after this one. Undefined if it is not among the former members. */
export function formerAfter({ elastic }: TopologyState, lastFormer: string | undefined): readonly string[] | undefined {
  const former = elastic?.former ?? [];
  if (lastFormer === undefined) return former;
  const index = former.lastIndexOf(lastFormer);
  return index < 0 ? undefined : former.slice(index + 1);
}

/**
 * Returns undefined if the cursor is of another cluster, another keyspace, earlier journals, or an epoch that this member does not know. If
 * another cluster had the same members, the ids of their journals differ, and the feed finds a gap.
 */
export function progressOf(parts: FeedCursorParts, keyspaceId: number, cursor: ChangesCursor): Progress | undefined {
  const topology = parts.topology();
  const { state } = topology;
  const { brief, epoch: settled, lastFormer, positions } = cursor;
  const { known = settled, unread = 0 } = brief ?? {};
  const departed = formerAfter(state, lastFormer);
  const isSameJournal = cursor.keyspaceId === keyspaceId && cursor.since === journalOf(state, keyspaceId)?.since;
  if (!isSameJournal || known > state.epoch || departed === undefined) return undefined;
  if (brief !== undefined && brief.origin !== originOf(parts)) return undefined;
  if (positions.some(({ member }) => topology.member(member) === undefined && !departed.includes(member)))
    return undefined;
  const places = brief
    ? placesIn(brief, state, departed)
    : new Map(positions.map(({ member, ...its }) => [member, its]));
  return places && { places, isNarrow: brief !== undefined && !brief.shared, known, lastFormer, settled, unread };
}

/**
 * Returns undefined if the progress is narrow and has too many places for a cursor.
 * @param state the topology of the epoch `known`
 */
export function cursorOf(
  parts: FeedCursorParts,
  state: TopologyState,
  { keyspaceId, since, filter }: CursorOrigin,
  { places, isNarrow, known, lastFormer, settled, unread }: Progress,
  reported?: Reported,
): ChangesCursor | undefined {
  const common = { keyspaceId, since, filter, epoch: settled, ...(lastFormer && { lastFormer }) };
  const isShared = !isNarrow && sharesPosition(parts);
  if (!isNarrow && unread === 0 && (!isShared || hasEarlierRelease(parts))) {
    return { ...common, positions: Array.from(places, ([member, place]) => ({ member, ...place })) };
  }
  if (!isShared && places.size > maxListed) return undefined;
  const form = isShared
    ? sharePosition(state.members, places, journalOf(state, keyspaceId)?.keptMs ?? 0, reported)
    : {
        listed: Array.from(places, ([member, place]) => ({ tag: tagOf(member), ...place })),
        ...(!isNarrow && { shared: forNobody }),
      };
  return { ...common, positions: [], brief: { origin: originOf(parts), known, unread, ...form } };
}

const forNobody = { position: 0, members: 0, lastTag: 0, laggards: new Uint8Array(0), lagging: 0 };

function originOf({ handshake, topology }: FeedCursorParts): number {
  return crc32(new TextEncoder().encode(topology().state.clusterId + (handshake.founding ?? defaultFounding)));
}

/** Returns undefined if a listed member is unknown. */
function placesIn(
  { listed, shared }: BriefPlaces,
  { members }: TopologyState,
  departed: readonly string[],
): Map<string, Place> | undefined {
  const ids = [...members.map(({ id }) => id), ...departed];
  const tags = [...tagsOf(members), ...departed.map(tagOf)];
  const positions = shared === undefined ? [] : sharedPositions(shared, members, departed.length);
  const places = new Map<string, Place>(
    positions.map((position, at) => [ids[at] ?? '', { ...journalStart, position }]),
  );
  for (const { tag, ...place } of listed) {
    const member = ids[tags.indexOf(tag)];
    if (member === undefined) return undefined;
    places.set(member, place);
  }
  return places;
}
