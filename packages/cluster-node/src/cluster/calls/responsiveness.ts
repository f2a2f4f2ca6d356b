/**
 * Tells a slow member from a silent one. Repeating a request helps only if its member is silent: a slow one just gets more to do.
 *
 * Only replies count, because a member that merely sends may not hear this one. Each reply names its sender's wait for the processor.
 */
import { type LagMonitor, targetDelayMs } from '../../base/lag-monitor.ts';

interface Peer {
  /** The last reply, or the first request after it, by {@link LagMonitor.listenedMs}. */
  silentSince: number;
  /** True if it was {@link Responsiveness.asked} since the last reply. */
  isAsked: boolean;
  delayMs: number;
  /** When the latest request that it has answered was sent, in monotonic milliseconds. */
  readUpTo: number;
}

/** A request that is late, but whose member is not silent, checks again after this long. */
export const lookAgainMs = 50;

/** A member sends once in each turn of its event loop, and a turn takes about this many times its delay. */
const turnFactor = 4;
/** The delay of a member counts for this long after its last reply. */
const recentMs = 1500;
const starvedByMs = 5 * targetDelayMs;
/** With three owners, the replies of one are half of all. So a single slow owner, which a quorum does not need, stays below this. */
const delayedShare = 0.6;

export class Responsiveness {
  readonly #lag: LagMonitor;
  readonly #peers = new Map<string, Peer>();
  /** Counts since the last call of {@link areMostDelayed}. */
  #replies = 0;
  #delayedReplies = 0;

  constructor(lag: LagMonitor) {
    this.#lag = lag;
  }

  /** Records a request that the member should answer soon. Do not call it for a long poll. */
  asked(member: string): void {
    const peer = this.#peerOf(member);
    if (peer.isAsked) return;
    peer.isAsked = true;
    peer.silentSince = this.#lag.listenedMs();
  }

  /** Records a reply, even one that came too late. @param delayMs 0 from a member of release 0.4.0 */
  replied(member: string, delayMs: number): void {
    const peer = this.#peerOf(member);
    peer.isAsked = false;
    peer.silentSince = this.#lag.listenedMs();
    peer.delayMs = delayMs;
    this.#replies += 1;
    if (delayMs > targetDelayMs) this.#delayedReplies += 1;
  }

  /** Records that the member has answered a request which was sent at this time. */
  answered(member: string, sentAt: number): void {
    const peer = this.#peerOf(member);
    peer.readUpTo = Math.max(peer.readUpTo, sentAt);
  }

  /** True if the member has read the frames that were sent to it at this time. A link keeps their order. */
  hasRead(member: string, sentAt: number): boolean {
    return this.#peerOf(member).readUpTo > sentAt;
  }

  /** True if a member that was {@link asked} has answered nothing at all for this long, beside its usual pauses. */
  isSilent(member: string, forMs: number): boolean {
    const peer = this.#peers.get(member);
    return peer !== undefined && this.#lag.listenedMs() - peer.silentSince >= forMs + turnFactor * peer.delayMs;
  }

  /** Like {@link isSilent}, but false for a member that owes no reply. */
  isOverdue(member: string, forMs: number): boolean {
    return this.#peers.get(member)?.isAsked === true && this.isSilent(member, forMs);
  }

  /** The wait for the processor that the member last reported, in milliseconds. */
  delayOf(member: string): number {
    return this.#peers.get(member)?.delayMs ?? 0;
  }

  /** The longest wait for the processor here, or at a member that has answered lately. */
  highestDelayMs(): number {
    const now = this.#lag.listenedMs();
    const recent = [...this.#peers.values()].filter(({ silentSince }) => now - silentSince < recentMs);
    return Math.max(this.#lag.peakDelayMs, ...recent.map(({ delayMs }) => delayMs));
  }

  /** True if the member waits far longer for its processor than this one. Work that this member can do should not wait for it. */
  isStarved(member: string): boolean {
    return this.delayOf(member) >= starvedByMs + 4 * this.#lag.peakDelayMs;
  }

  /** True if most replies since the last call came from members that lack processor time. */
  areMostDelayed(): boolean {
    const areMost = this.#delayedReplies > delayedShare * this.#replies;
    this.#replies = 0;
    this.#delayedReplies = 0;
    return areMost;
  }

  #peerOf(member: string): Peer {
    let peer = this.#peers.get(member);
    if (peer === undefined)
      this.#peers.set(
        member,
        (peer = { silentSince: 0, isAsked: false, delayMs: 0, readUpTo: Number.NEGATIVE_INFINITY }),
      );
    return peer;
  }
}
