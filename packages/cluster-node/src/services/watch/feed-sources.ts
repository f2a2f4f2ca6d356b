/**
 * Decides which journals a feed follows, from epoch to epoch.
 *
 * - A _narrow_ feed, one of a hash tag, follows only the members that hold its range. It reads a former holder to its end.
 * - The journal of a member that has left in order is read to its end at its keeper (journal-handover.ts).
 * - The journal of a member that was removed is lost. That is a gap, unless the other journals cover it (lost-journals.ts).
 */
import { hashTag } from '@kv/hash-ring';
import type { JournalPosition, TopologyKeyspace } from '@kv/wire';
import { journalEnd } from '@kv/wire/internal';
import { keeperOf } from '../../cluster/topology/journal-keepers.ts';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { journalStart, type JournalPlace } from './brief-places.ts';
import { type FeedCursorParts, formerAfter, type Progress } from './feed-cursor.ts';
import { type LostJournals, maxEpochStep } from './lost-journals.ts';

export interface FeedSourcesParts extends FeedCursorParts {
  readonly lost: Pick<LostJournals, 'isCovered'>;
}

/** The keys of a feed, and what it does after a gap. */
export interface FeedScope {
  readonly keyspaceId: number;
  readonly prefix: Uint8Array;
  readonly startsNow: boolean;
}

/** One member's journal, as far as the feed has fetched it. */
export interface Source {
  fetched: JournalPlace;
  /** True if the member logs nothing more for the feed. */
  isRetired: boolean;
  /** The last position of the journal. It is set once `isRetired` is true and the member has reported that position. */
  end: JournalPosition | undefined;
  /** True if the journal is gone, and the feed goes on without it. */
  isLost: boolean;
}

export const afterAll: JournalPlace = { journal: 0, position: journalEnd };

/** True if the feed has fetched every entry that the member will ever log for it. */
export function isFinished({ fetched, end, isLost }: Source): boolean {
  return (
    isLost || fetched.position === journalEnd || (fetched.journal === end?.journal && fetched.position >= end.position)
  );
}

/** Returns the members that hold the prefix's hash tag, if a feed may follow only those members. */
export function narrowTo(
  parts: FeedCursorParts,
  keyspaceId: number,
  prefix: Uint8Array,
): ReadonlySet<string> | undefined {
  const topology = parts.topology();
  const keyspace = topology.keyspaceById(keyspaceId);
  const holders = keyspace && holdersOfTag(topology, keyspace, prefix);
  const savesPolls = holders !== undefined && holders.size < topology.state.members.length;
  return savesPolls ? holders : undefined;
}

/** Returns the members that have or receive a copy of the keys with this prefix. Undefined if the prefix has no whole hash tag. */
function holdersOfTag(
  topology: PlacedTopology,
  keyspace: TopologyKeyspace,
  prefix: Uint8Array,
): ReadonlySet<string> | undefined {
  if (hashTag(prefix).length === prefix.length) return undefined;
  const partition = topology.partitionOf(prefix);
  const { from = '', to = '' } = topology.moveOf({ partition, keyspaceId: keyspace.id })?.step ?? {};
  return new Set([...topology.owners(keyspace, partition), from, to].filter((id) => topology.member(id) !== undefined));
}

export class FeedSources {
  /** The sources by member, including all members that have left after `lastFormer`. */
  readonly all: Map<string, Source> = new Map();
  /** True if entries are gone that the feed has not fetched, so it must begin again. */
  hasGap = false;
  /** True if a feed that starts now has skipped such entries, and has not told its client yet. It goes on with all other entries. */
  hasSkipped = false;
  readonly startsNow: boolean;
  readonly #parts: FeedSourcesParts;
  readonly #keyspaceId: number;
  readonly #prefix: Uint8Array;
  #progress: Omit<Progress, 'places'>;

  constructor(
    parts: FeedSourcesParts,
    { keyspaceId, prefix, startsNow }: FeedScope,
    { places, ...progress }: Progress,
  ) {
    this.startsNow = startsNow;
    this.#parts = parts;
    this.#keyspaceId = keyspaceId;
    this.#prefix = prefix;
    this.#progress = progress;
    for (const [member, fetched] of places) this.#add(member, fetched);
    this.follow(places);
  }

  get isNarrow(): boolean {
    return this.#progress.isNarrow;
  }

  /**
   * Call it for each epoch that this member adopts.
   * @param places as in {@link confirm}
   */
  follow(places: ReadonlyMap<string, JournalPlace>): void {
    const topology = this.#parts.topology();
    const { epoch, state } = topology;
    const keyspace = topology.keyspaceById(this.#keyspaceId);
    const before = this.#progress;
    const departed = formerAfter(state, before.lastFormer);
    // The next poll of the client ends the feed.
    if (keyspace === undefined) return;
    if (departed === undefined) return void (this.hasGap = true);
    const holders = before.isNarrow
      ? holdersOfTag(topology, keyspace, this.#prefix)
      : narrowTo(this.#parts, keyspace.id, this.#prefix);
    this.#progress = { ...before, isNarrow: holders !== undefined, known: epoch };

    const hasSeenAll = epoch - before.known <= maxEpochStep;
    const mayIgnoreOthers = before.isNarrow && hasSeenAll;
    const first = before.isNarrow ? { ...journalStart, afterEpoch: before.known } : journalStart;
    for (const { id } of state.members) {
      const isRetired = holders !== undefined && !holders.has(id);
      if (mayIgnoreOthers && isRetired && !this.all.has(id)) continue;
      const source = this.all.get(id) ?? this.#add(id, first);
      if (!isRetired || !hasSeenAll) source.end = undefined;
      source.isRetired = isRetired;
    }
    for (const id of departed) {
      const source = this.all.get(id) ?? this.#add(id, mayIgnoreOthers ? afterAll : first);
      if (!hasSeenAll) source.end = undefined;
      source.isRetired = true;
      const told = places.get(id) ?? source.fetched;
      if (isFinished({ ...source, fetched: told }) || keeperOf(state, id) !== undefined) continue;
      source.isLost = true;
      if (!this.#parts.lost.isCovered(id, keyspace.id, told)) this.noteGap();
    }
  }

  /** Notes that entries are gone which the feed needs. */
  noteGap(): void {
    if (this.startsNow) this.hasSkipped = true;
    else this.hasGap = true;
  }

  /**
   * Drops the sources that the watcher is done with, and returns its progress.
   * @param places for each source, the place up to which the watcher has been told of all entries
   */
  confirm(places: Map<string, JournalPlace>): Progress {
    const topology = this.#parts.topology();
    const drop = (member: string): boolean => this.all.delete(member) && places.delete(member);
    for (const [member, source] of this.all) {
      if (!isFinished({ ...source, fetched: places.get(member) ?? journalStart })) continue;
      if (topology.member(member) !== undefined) drop(member);
      else places.set(member, (source.fetched = afterAll));
    }
    for (const member of formerAfter(topology.state, this.#progress.lastFormer) ?? []) {
      if (places.get(member) !== afterAll) break;
      drop(member);
      this.#progress = { ...this.#progress, lastFormer: member };
    }
    return { ...this.#progress, places };
  }

  #add(member: string, fetched: JournalPlace): Source {
    const source = { fetched, isRetired: false, end: undefined, isLost: false };
    this.all.set(member, source);
    return source;
  }
}
