/**
 * Decides which journals a feed follows, from epoch to epoch, and whether it can do without the journal of a member that has left.
 *
 * - A _narrow_ feed, one of a hash tag, follows only the members that hold its range. It reads a former holder to its end.
 * - A member that is about to leave is read to its end. Its departure then takes nothing away.
 * - If a member has left with unread entries, the other owners have entries for the same writes. That holds while fewer than half of the
 *   replicas are missing in this way, and the number of copies has not changed. The feed _settles_ this debt by reading all journals to
 *   their ends.
 */
import type { JournalPosition, TopologyKeyspace } from '@kv/wire';
import type { PlacedTopology } from '../../cluster/topology/topology.ts';
import { hasAllCopies, holdersOfTag, isAboutToLeave } from '../../replica/watch/journal-keepers.ts';
import { journalStart, type Place } from './brief-places.ts';
import { type FeedCursorParts, formerAfter, hasEarlierRelease, type Progress } from './feed-cursor.ts';

/** One member's journal, as far as the feed has fetched it. */
export interface Source {
  fetched: Place;
  /** True if the member logs nothing more for the feed. */
  isRetired: boolean;
  /** Set while the feed must reach the end of the journal. `at` is undefined until the member has named its end. */
  goal: { at?: JournalPosition | undefined } | undefined;
}

/**
 * A member that holds nothing in one epoch can at most copy a range in the next one, and logs nothing meanwhile. So a feed that skips a
 * single epoch still sees every member that may log entries for it.
 */
const maxEpochStep = 2;

export function isAtGoal({ fetched, goal }: Source): boolean {
  return goal?.at !== undefined && fetched.journal === goal.at.journal && fetched.position >= goal.at.position;
}

/** True if the feed has fetched all that the member will ever log for it. */
export function isFinished(source: Source): boolean {
  return source.isRetired && isAtGoal(source);
}

/** Returns the holders of the prefix's hash tag, if a feed may follow only these. */
export function narrowTo(
  parts: FeedCursorParts,
  keyspaceId: number,
  prefix: Uint8Array,
): ReadonlySet<string> | undefined {
  const topology = parts.topology();
  const keyspace = topology.keyspaceById(keyspaceId);
  const holders = keyspace && holdersOfTag(topology, keyspace, prefix);
  const savesPolls = holders !== undefined && holders.size < topology.state.members.length;
  return savesPolls && !hasEarlierRelease(parts) ? holders : undefined;
}

export class FeedSources {
  /** By member. It includes finished members that have left, until the watcher has been told of their entries. */
  readonly all: Map<string, Source> = new Map();
  /** True if a member has taken entries away that no other journal may have. */
  hasGap = false;
  readonly #parts: FeedCursorParts;
  readonly #keyspaceId: number;
  readonly #prefix: Uint8Array;
  #progress: Omit<Progress, 'places'>;
  /** The epoch in which all sources were given a goal. Undefined while there is nothing to settle. */
  #settling: number | undefined;

  constructor(parts: FeedCursorParts, keyspaceId: number, prefix: Uint8Array, { places, ...progress }: Progress) {
    this.#parts = parts;
    this.#keyspaceId = keyspaceId;
    this.#prefix = prefix;
    this.#progress = progress;
    for (const [member, fetched] of places) this.#add(member, fetched);
    this.follow();
  }

  get isNarrow(): boolean {
    return this.#progress.isNarrow;
  }

  /** See `BriefPlaces.unread`. */
  get unread(): number {
    return this.#progress.unread;
  }

  /** Call it for each epoch that this member adopts. */
  follow(): void {
    const topology = this.#parts.topology();
    const { epoch, state } = topology;
    const keyspace = topology.keyspaceById(this.#keyspaceId);
    const before = this.#progress;
    const departed = formerAfter(state, before.lastFormer);
    // The next poll of the client ends the feed.
    if (keyspace === undefined) return;
    if (departed === undefined) return void (this.hasGap = true);
    const hasSeenAll = epoch - before.known <= maxEpochStep;
    const lost = departed.filter((member) => {
      const source = this.all.get(member);
      return !hasSeenAll || !(source === undefined ? before.isNarrow : isFinished(source));
    });
    for (const member of lost) this.all.delete(member);
    const holders = before.isNarrow
      ? holdersOfTag(topology, keyspace, this.#prefix)
      : narrowTo(this.#parts, keyspace.id, this.#prefix);
    const unread = before.unread + lost.length;
    const lastFormer = departed.at(-1) ?? before.lastFormer;
    this.#progress = { ...before, isNarrow: holders !== undefined, known: epoch, lastFormer, unread };
    if (unread > this.#spareJournals(keyspace)) this.hasGap = true;

    const first = before.isNarrow ? { ...journalStart, afterEpoch: before.known } : journalStart;
    for (const { id } of state.members) {
      const isRetired = holders === undefined ? isAboutToLeave(id, state) : !holders.has(id);
      if (before.isNarrow && hasSeenAll && isRetired && !this.all.has(id)) continue;
      const source = this.all.get(id) ?? this.#add(id, first);
      if (isRetired !== source.isRetired || !hasSeenAll) source.goal = isRetired ? {} : undefined;
      source.isRetired = isRetired;
    }
    this.#beginToSettle(topology, keyspace, lost.length > 0);
  }

  /**
   * Drops the sources that the watcher is done with, and returns its progress. Returns undefined while it still has to be told of entries
   * of a member that has left, because no cursor could lead to them.
   * @param places for each source, the place up to which the watcher has been told of all entries
   */
  confirm(places: Map<string, Place>): Progress | undefined {
    const topology = this.#parts.topology();
    let [isSettled, hasFormer] = [true, false];
    for (const [member, source] of this.all) {
      const isDone = isAtGoal({ ...source, fetched: places.get(member) ?? journalStart });
      const isFormer = topology.member(member) === undefined;
      isSettled &&= isDone;
      hasFormer ||= isFormer && !isDone;
      if (!isDone || !source.isRetired || !(isFormer || this.isNarrow)) continue;
      this.all.delete(member);
      places.delete(member);
    }
    if (isSettled && this.#settling !== undefined) {
      this.#progress = { ...this.#progress, settled: this.#settling, unread: 0 };
      this.#settling = undefined;
      for (const source of this.all.values()) if (!source.isRetired) source.goal = undefined;
    }
    return hasFormer ? undefined : { ...this.#progress, places };
  }

  /** How many journals may be missing. Removing a dead member and changing the number of copies both raise the keyspace's `since`. */
  #spareJournals({ replicas, since }: TopologyKeyspace): number {
    if (this.#progress.unread === 0 || since > this.#progress.settled || hasEarlierRelease(this.#parts)) return 0;
    return Math.floor((replicas - 1) / 2);
  }

  /** @param hasLostMore true if goals from earlier epochs do not cover the debt */
  #beginToSettle({ epoch, state }: PlacedTopology, keyspace: TopologyKeyspace, hasLostMore: boolean): void {
    const { settled, unread } = this.#progress;
    const isOutdated = hasLostMore || (this.#settling ?? 0) < keyspace.since;
    if (isOutdated) this.#settling = undefined;
    const isDue = unread > 0 || settled < keyspace.since;
    const begins = this.#settling === undefined && isDue && hasAllCopies(state, keyspace);
    if (begins) this.#settling = epoch;
    for (const source of this.all.values()) {
      if (source.isRetired) continue;
      source.goal = this.#settling === undefined ? undefined : begins ? {} : (source.goal ?? {});
    }
  }

  #add(member: string, fetched: Place): Source {
    const source = { fetched, isRetired: false, goal: undefined };
    this.all.set(member, source);
    return source;
  }
}
