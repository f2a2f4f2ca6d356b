/**
 * Decides which owners this node may use, and for what. Gossip says whether an owner is alive, its health reports tell of its disk,
 * and `Responsiveness` knows its replies. Each kind of work has one rule here, which asks only for what that work needs.
 * `nearestFirst` puts the owners in order. All times are monotonic milliseconds.
 */
import type { Uses } from '../../base/basics.ts';
import { forgetIn, type IsGone } from '../../base/forget-members.ts';
import { loadAt } from '../../base/lag-monitor.ts';
import type { MemberState } from '../../base/member-state.ts';
import type { Handshake } from './handshake.ts';
import type { Responsiveness } from './responsiveness.ts';

/** The sources of what this node knows about an owner. */
export interface OwnerSignals extends Uses<'self'> {
  readonly handshake: Handshake;
  readonly health: {
    of(member: string): { readonly problems: readonly string[]; readonly slow?: boolean | undefined } | undefined;
  };
  readonly membership: {
    stateOf(member: string): MemberState;
    suspicionOf(member: string): number;
    viewOf(member: string): { readonly lastHeardAt?: number | undefined } | undefined;
  };
  readonly peers: { isFull(member: string): boolean };
  readonly responsiveness: Responsiveness;
}

type Signals<Names extends keyof OwnerSignals> = Pick<OwnerSignals, Names>;

/**
 * An owner that was lost or silent gets no forwarded changes until it answers, or for this long: the outcome of a
 * change that is lost on the way is unknown.
 */
const distrustMs = 10_000;
/** After a faster answer, `usualMs` falls by this share of the difference. After a slower answer, it rises to that time at once. */
const fallRate = 0.2;
const longAgo = Number.NEGATIVE_INFINITY;

/** True if the owner is alive, has a quick disk, and reports no problem. */
export function isHealthy({ health, membership }: Signals<'health' | 'membership'>, owner: string): boolean {
  const { problems = [], slow = false } = health.of(owner) ?? {};
  return membership.stateOf(owner) === 'alive' && problems.length === 0 && !slow;
}

/**
 * True if a quorum can count on the owner, so that another owner may refuse the request.
 * @param overdueMs how long it may owe a reply
 */
export function isDependable(
  signals: Signals<'health' | 'membership' | 'peers' | 'responsiveness'>,
  owner: string,
  overdueMs: number,
): boolean {
  const { peers, responsiveness } = signals;
  return isHealthy(signals, owner) && !peers.isFull(owner) && !responsiveness.isUnreliable(owner, overdueMs);
}

/** True if the owner may take over the reads of a slower owner: it is alive, and has a fast disk and spare CPU time. */
export function takesExtraReads(
  { membership, responsiveness }: Signals<'membership'> & { readonly responsiveness?: Pick<Responsiveness, 'lagOf'> },
  owner: string,
): boolean {
  return membership.suspicionOf(owner) === 0 && loadAt(responsiveness?.lagOf(owner) ?? 0) === 'calm';
}

/** True if the owner can be asked for many keys in one message. Otherwise each key needs a get, which can turn to other owners. */
export function takesBatchedReads(
  { handshake, membership, peers, self }: Signals<'handshake' | 'membership' | 'peers' | 'self'>,
  owner: string,
): boolean {
  if (membership.stateOf(owner) === 'down') return false;
  return owner === self || (handshake.hasGreeted(owner) && !peers.isFull(owner));
}

/**
 * Returns the milliseconds after which an owner counts as late for a read of many keys: 20, plus the round trip and the lag of the event
 * loops. Higher: a frozen node delays a read for longer. Lower: more reads are repeated in vain.
 */
export function lateBatchMs(responsiveness: Pick<Responsiveness, 'timeoutFor'>, owner: string): number {
  return responsiveness.timeoutFor(owner, 20, 1);
}

/**
 * True if the owner's hints should be read and sent. Gossip believes a frozen owner alive for some seconds, and the first read of its
 * hints sorts the whole memtable, just when every write needs this node. After a lost link, the owed replies will never come.
 * @param overdueMs how long it may owe a reply
 */
export function takesHints(
  { membership, responsiveness }: Signals<'membership' | 'responsiveness'>,
  owner: string,
  overdueMs: number,
): boolean {
  if (membership.stateOf(owner) !== 'alive') return false;
  return responsiveness.hasLostLink(owner) || !responsiveness.isOverdue(owner, overdueMs);
}

/** The conditions that the owner of a forwarded change must meet. */
export interface ChangeNeeds {
  /**
   * True to avoid an owner that has left another change unanswered, even after that owner's next heartbeat. The steps of an
   * atomic change need this: they run one after the other and hold keys, so their waits would add up.
   */
  readonly avoidsSilent?: boolean;
}

/** True if a change of a strong key may be forwarded to the owner. */
export function takesChanges(
  { handshake, membership, responsiveness }: Signals<'handshake' | 'membership' | 'responsiveness'>,
  owner: OwnerRecord,
  { avoidsSilent = false }: ChangeNeeds,
  now: number,
): boolean {
  const { id, lostAt, silentAt } = owner;
  if (membership.stateOf(id) !== 'alive' || !handshake.hasGreeted(id) || responsiveness.isStarved(id)) return false;
  // After a lost link, the owner's first answer restores trust. Otherwise both nodes would outbid each other for ten seconds.
  if (now - lostAt < distrustMs && !responsiveness.hasRead(id, lostAt)) return false;
  // A silent owner is used again after its next heartbeat. Otherwise all nodes would run its changes and outbid each other.
  if (now - silentAt >= distrustMs) return true;
  return !avoidsSilent && (membership.viewOf(id)?.lastHeardAt ?? silentAt) > silentAt;
}

/** Records how an owner answers the changes that this node forwards. */
export class OwnerRecord {
  readonly id: string;
  /** When the link to the owner was last lost. */
  lostAt: number = longAgo;
  /** When this node last gave up waiting for the owner, unless the owner has answered since. */
  silentAt: number = longAgo;
  /** When the owner last settled a forwarded change, refused one as busy, or reported one as waiting. */
  progressAt: number = longAgo;
  /** How long the owner usually takes to settle a forwarded change. */
  usualMs = 0;
  #reassuredAt = longAgo;

  constructor(id: string) {
    this.id = id;
  }

  /** Records the owner's report that forwarded changes still wait there. */
  reassured(now: number): void {
    this.#reassuredAt = now;
    this.progressAt = now;
    this.silentAt = longAgo;
  }

  /**
   * Records the owner's reply to a forwarded change. Late replies count too: they show that this node gave up too early.
   * @param failure why the owner did not complete the change
   */
  answered(failure: string | undefined, sentAt: number, now: number): void {
    this.silentAt = longAgo;
    // An owner that lacks a majority also answers, but its answers show no progress.
    if (failure === undefined || failure === 'busy') this.progressAt = now;
    const mayHaveWaitedForKey = this.#reassuredAt >= sentAt;
    if (failure !== undefined || mayHaveWaitedForKey) return;
    const tookMs = now - sentAt;
    this.usualMs = Math.max(tookMs, this.usualMs - fallRate * (this.usualMs - tookMs));
  }
}

export class OwnerRecords {
  readonly #records = new Map<string, OwnerRecord>();

  of(id: string): OwnerRecord {
    let record = this.#records.get(id);
    if (record === undefined) {
      record = new OwnerRecord(id);
      this.#records.set(id, record);
    }
    return record;
  }

  forgetMembers(isGone: IsGone): void {
    forgetIn(isGone, this.#records);
  }
}
