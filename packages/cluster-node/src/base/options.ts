/** The tunables of a member, with their defaults. Times are in milliseconds. */
import type { StorageOptions } from '@kv/lsm-storage/core';

/** Longest time that a request is worked on: what was acknowledged before a loss is not counted once that was healed. */
export const maxTimeoutMs = 60_000;

export class ClusterNodeOptions {
  /** How long a request may take when it does not say so itself. Longer: fewer answers `unknown`, slower failures. */
  readonly requestTimeoutMs: number = 5000;
  /**
   * A read asks a further owner when no answer settled it for as long as one answer of a hundred takes, but at the latest
   * after this. Shorter: lower tail latency, more load.
   */
  readonly hedgeAfterMs: number = 200;
  /** Of all reads, how many may do so, 0 to 1. Higher: lower tail latency; lower: slow owners get less to do. */
  readonly hedgeShare: number = 0.05;
  /**
   * An owner that has not answered for so long is late, and a sloppy request that lacks its answer counts a fallback in its
   * place. After four times as long, an answered write keeps a hint for the owner. Shorter: sooner writable beside an owner
   * that hangs, more hints for those that are merely slow.
   */
  readonly hintAfterMs: number = 500;
  /** Bytes of hints, uncompressed, that are kept for one owner. Higher rides out longer absences, lower takes less disk. */
  readonly hintBytesPerOwner: number = 256 * 1024 * 1024;
  /** Since its write. An older hint is dropped when the other live owners have its write; its range is then repaired first. */
  readonly hintMaxAgeMs: number = 3 * 3_600_000;
  /** How often membership is looked after. Gossip rounds themselves have their own interval. */
  readonly tickMs: number = 250;
  /**
   * A member that starts waits so long for every other member to be heard or found unreachable: any of them may know that its disk was
   * wiped or rolled back. After that a majority is enough.
   */
  readonly greetingMs: number = 3000;
  /** A member that starts again waits so long for missing members that may be the only ones to know of a later start. */
  readonly witnessMs: number = 10_000;
  /** A member that starts again waits so long for a majority to confirm that its folder is the latest one. Then it serves without. */
  readonly confirmationMs: number = 15_000;
  /** The largest value, in bytes, before compression. */
  readonly maxValueBytes: number = 1024 * 1024;
  /**
   * Bytes that the requests coordinated here may hold at once, see `Admission`. Higher: larger bursts are borne; lower: less
   * memory, and refusals with `BUSY` come sooner. A write counts its bytes times its copies and one: 64 MiB are sixteen
   * writes of 1 MiB with three replicas, or some four thousand of 1 kB. Requests that wait here until this member has taken a range
   * over may hold as much again.
   */
  readonly requestBytes: number = 64 * 1024 * 1024;
  /** Of those, for the requests of one connection. Lower: one client leaves more to the others. */
  readonly requestBytesPerClient: number = 32 * 1024 * 1024;
  /**
   * Bytes that may wait to be sent to one member. Beyond them it is asked for nothing more until some have left, as if it had
   * refused, and answered without values. Well below what the transport bears before it gives up the link.
   */
  readonly peerQueueBytes: number = 32 * 1024 * 1024;
  /**
   * How far ahead of the clock stamps are reserved on disk: at most one small write per half of it. After a crash the member may
   * stamp that much ahead. Higher: a slow disk delays stamps less.
   */
  readonly stampReserveMs: number = 1000;
  /** How far ahead of this member's clock, corrected by the others', a client's stamp may be. */
  readonly maxAheadMs: number = 500;
  /** In which each range is compared once with each other owner of it. Shorter: divergence ends sooner, more messages. */
  readonly repairIntervalMs: number = 60_000;
  /** Levels of a range's hash tree, 1 to 5: 3 take 35 kB a range and find differences to within 1/4096 of its keys. */
  readonly repairTreeLevels: number = 3;
  /**
   * How long the bytes of a value stay on disk once its time to live is over. Longer than any clock is ahead of another:
   * what this member's clock calls expired another's may not yet.
   */
  readonly expiredKeptMs: number = 600_000;
  /**
   * A deletion is kept at least this long, and writes that were stamped longer ago are refused where deletions were forgotten.
   * Longer than any request takes or any clock is behind. Shorter: deletions take less room.
   */
  readonly purgeAfterMs: number = 3_600_000;
  /** In which the owners of a range with deletions agree once on which may go. Shorter: they go sooner, more messages. */
  readonly purgeIntervalMs: number = 600_000;
  /**
   * What rotted on this member's disk is compared with the other owners this long after it was cut out: longer than any request
   * may take. Shorter: it is whole again sooner.
   */
  readonly healAfterMs: number = maxTimeoutMs + 1000;
  /** Bytes of one owner's answer to a scan. More: fewer messages; less: less memory for what is not used after all. */
  readonly scanAnswerBytes: number = 256 * 1024;
  /** A page of a scan ends with the entry that makes it so many bytes of keys and values, at most 2 MiB. */
  readonly scanPageBytes: number = 1024 * 1024;
  /** How long a page may look for entries before it answers with those that it has, maybe none. */
  readonly scanPageMs: number = 1000;
  /**
   * How long a member that hears from no majority of the voters goes on to take tokens, of which some may have been revoked. Shorter: a
   * revoked token is of use for less time; longer: applications on its side go on. If it is finite, a member that has started takes no
   * tokens before it hears from a majority.
   */
  readonly refuseCutOffAfterMs: number = Number.POSITIVE_INFINITY;
  readonly storage: Partial<StorageOptions> = {};
  /** @deprecated Use {@link hedgeAfterMs}. */
  readonly standInAfterMs: number = this.hedgeAfterMs;
  /** @deprecated Use {@link hedgeShare}. */
  readonly standInShare: number = this.hedgeShare;
}

export const defaultOptions: ClusterNodeOptions = new ClusterNodeOptions();

const oldNames = [
  ['hedgeAfterMs', 'standInAfterMs'],
  ['hedgeShare', 'standInShare'],
] as const;

/** Fills in the defaults. An option that is given under its old name applies unless the new name also differs from its default. */
export function completeOptions(given: Partial<ClusterNodeOptions> = {}): ClusterNodeOptions {
  const defined = Object.entries(given).filter(([, value]) => value !== undefined);
  const options: ClusterNodeOptions = { ...defaultOptions, ...Object.fromEntries(defined) };
  const renamed = oldNames.filter(([name]) => options[name] === defaultOptions[name]);
  return { ...options, ...Object.fromEntries(renamed.map(([name, oldName]) => [name, options[oldName]])) };
}
