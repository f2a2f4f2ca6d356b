/**
 * Fits the places of a watcher in up to 1,024 journals into a small cursor. Positions follow the time, so one of them stands for most
 * members. Only those that are far from it are listed. No member is ever given a later position than it has: what a cursor leaves out makes
 * a change come twice, and never hides one.
 */
import type { TopologyMember } from '@kv/wire';
import { type BriefPlaces, crc32, type SharedPosition, type TaggedPlace } from '@kv/wire/internal';
import { positionsPerMs } from '../../replica/watch/journal.ts';

/** Where the reading of a journal continues. */
export type JournalPlace = Omit<TaggedPlace, 'tag'>;

/** The journal entries that the watcher has received. A shared position may make it read them again. */
export interface Reported {
  /** By member: the position of the last entry that was reported to the watcher. */
  readonly positions: Map<string, number>;
  /** The shared position from which the watcher's feed began. */
  readonly from: number;
}

/** A cursor with this many places has less than 4,000 characters. */
export const maxListed = 140;
/**
 * A cursor lists up to this many members only so that the watcher gets no change twice. It lists more while the shared position has
 * not moved, because a client that keeps starting new feeds would otherwise make no progress.
 */
const maxRecent = 3;
/**
 * The positions of live members differ by less than this: their polls wait two seconds, and they store the time each
 * second.
 */
export const maxSpreadMs = 5000;
export const journalStart: JournalPlace = { journal: 0, position: 0 };

const tags = new WeakMap<readonly TopologyMember[], readonly number[]>();

/** 48 bits, so that two of 1,024 members have the same tag in one of 500 million clusters. */
export function tagOf(member: string): number {
  const bytes = new TextEncoder().encode(member);
  return crc32(bytes) * 0x1_0000 + (crc32(bytes.reverse()) & 0xffff);
}

export function tagsOf(members: readonly TopologyMember[]): readonly number[] {
  return tags.getOrInsertComputed(members, () => members.map(({ id }) => tagOf(id)));
}

/**
 * @param places a member without a place is at the start of its journal
 * @param room how many places may be listed
 */
export function sharePosition(
  members: readonly TopologyMember[],
  places: ReadonlyMap<string, JournalPlace>,
  keptMs: number,
  reported: Reported | undefined,
  room: number,
): Required<Pick<BriefPlaces, 'listed' | 'shared'>> {
  const memberTags = tagsOf(members);
  const all = members
    .map(({ id }, index) => {
      const place = places.get(id) ?? journalStart;
      // A shared position cannot express `afterEpoch`, so such a place counts as the start of the journal.
      return { id, index, place, position: place.afterEpoch === undefined ? place.position : 0 };
    })
    .sort((a, b) => a.position - b.position);
  // A position that is older than the retention of the entries would cause a reset.
  const spread = Math.min(maxSpreadMs, keptMs / 4) * positionsPerMs;
  const usual = all[Math.floor(0.75 * all.length)]?.position ?? 0;
  const behind = all.filter((each) => each.position < usual - spread);
  const position = all[behind.length]?.position ?? 0;
  const near = all.slice(behind.length).filter((each) => each.position <= usual + spread);
  const ahead = all.slice(behind.length + near.length).reverse();
  const recent = near.filter(({ id }) => (reported?.positions.get(id) ?? 0) > position);
  const listsRecent = recent.length <= maxRecent || position <= (reported?.from ?? 0);
  const listed = [...behind, ...ahead, ...(listsRecent ? recent : [])].slice(0, room);
  const unlisted = behind.slice(room);
  const laggards = new Uint8Array(unlisted.length === 0 ? 0 : Math.ceil(members.length / 8));
  for (const { index } of unlisted) laggards[index >> 3] = (laggards[index >> 3] ?? 0) | (1 << (index & 7));
  const lagging = unlisted[0]?.position ?? 0;
  return {
    listed: listed.map(({ index, place }) => ({ tag: memberTags[index] ?? 0, ...place })),
    shared: { position, members: members.length, lastTag: memberTags.at(-1) ?? 0, laggards, lagging },
  };
}

/**
 * Returns the place of each present member, in their order. New members are added at the end, and the others keep their order.
 * @param epoch the epoch in which the position was shared
 * @param departures the number of members that have left since
 */
export function sharedPlaces(
  shared: SharedPosition,
  epoch: number,
  members: readonly TopologyMember[],
  departures: number,
): JournalPlace[] {
  const { laggards, lagging, position } = shared;
  const last = tagsOf(members).indexOf(shared.lastTag);
  const covered = last >= 0 ? last + 1 : shared.members - departures;
  const lags = (index: number): boolean => ((laggards[index >> 3] ?? 0) & (1 << (index & 7))) !== 0;
  return members.map((_, index) => {
    if (index >= covered) return last < 0 && index < shared.members ? placeOfAnybody(shared, epoch) : journalStart;
    // Each departure may have lowered the member's index by one.
    for (let earlier = index; earlier <= index + departures; earlier += 1) {
      if (lags(earlier)) return { journal: 0, position: lagging };
    }
    return { journal: 0, position };
  });
}

/** Returns a safe place for a member whose index in that epoch is unknown. It may have lagged, or may have joined later. */
export function placeOfAnybody({ laggards, lagging, position: usual }: SharedPosition, epoch: number): JournalPlace {
  const position = laggards.length > 0 ? lagging : usual;
  return position === 0 ? journalStart : { journal: 0, position, afterEpoch: epoch };
}

/** Returns a place that is valid in any journal, and is not later than any of these places. */
export function earliestOf(places: readonly JournalPlace[]): JournalPlace {
  if (places.some(({ position, afterEpoch }) => position === 0 && afterEpoch === undefined)) return journalStart;
  const positions = places.map(({ position }) => position).filter((position) => position > 0);
  const epochs = places.flatMap(({ afterEpoch }) => afterEpoch ?? []);
  const position = positions.length === 0 ? 0 : Math.min(...positions);
  return { journal: 0, position, ...(epochs.length > 0 && { afterEpoch: Math.min(...epochs) }) };
}
