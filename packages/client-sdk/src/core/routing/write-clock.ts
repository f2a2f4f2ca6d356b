/**
 * Stamps each write once, so that a retry through another coordinator is the same write, and computes the deadlines of values. Both follow
 * the clock that a node reported last. Stamps are higher than everything that the client has heard from the cluster. This machine's wall
 * clock is used only until a node has answered.
 *
 * If a node refuses a stamp, the clock is set back and takes a new actor. Writes in flight may carry the stamps that it now issues again,
 * and no two writes may share a version.
 */
import { compareStamps, HybridLogicalClock, type Stamp, type Version, zeroStamp } from '@kv/quorum';
import type { Clock } from '../transport/ports.ts';
import type { NodeClock } from '../transport/session.ts';

/** The latest possible deadline: the end of the year 9999. */
const maxDeadlineMs = 253_402_300_799_999;
/** This machine's wall clock and monotonic clock are trusted while they drift apart by no more than this. */
const maxDriftMs = 1000;
/** A reading is stale after this time, in which a quartz clock drifts by a few milliseconds. */
const staleAfterMs = 60_000;
/** A reading is also stale once the wall clock has gained this much on the monotonic clock: it was set, or the machine has slept. */
const maxGainMs = 5;
/**
 * If nodes refuse the client's stamps for this long, and none of them knows the highest observed version, the client stops stamping above
 * that version. A reachable member would have spread the version sooner. The time is below the default timeout, so that a single call can
 * recover.
 */
const maxUnknownMs = 3000;

interface OwnClocks {
  readonly wallMs: number;
  readonly monotonicMs: number;
}

/** A reading of a node's clock, with this machine's clocks at the time of its arrival. */
interface HeardClock extends OwnClocks {
  readonly nodeMs: number;
  /** By how much the node's clock may have been later than `nodeMs`. */
  readonly lagMs: number;
}

/** The part of the clock that a write uses. */
export type WriteTime = Pick<WriteClock, 'stamp' | 'deadlineAfter'>;

export class WriteClock {
  readonly #clock: Clock;
  readonly #newActor: () => string;
  #actor: string;
  #hlc = new HybridLogicalClock();
  /** The highest stamp of any stored version that the client has observed. */
  #observed: Stamp = zeroStamp;
  /** The moment of the first refused stamp since a node last showed that it knows `#observed`, in monotonic milliseconds. */
  #unknownSince: number | undefined;
  /** The stamp of the latest answer. */
  #heard: Stamp = zeroStamp;
  #lastAnswerHadClock = false;
  /** True after a refusal that carried no clock to correct the estimate. New stamps then derive only from the nodes' stamps. */
  #isEstimateRefused = false;
  /** The latest clock that a node reported. */
  #node: HeardClock | undefined;

  /** @param newActor returns 32 random hexadecimal digits */
  constructor(clock: Clock, newActor: () => string) {
    this.#clock = clock;
    this.#newActor = newActor;
    this.#actor = newActor();
  }

  /** The highest stamp issued or heard of. */
  get latest(): Stamp {
    return this.#hlc.latest;
  }

  /**
   * Takes the stamp and the clock from the header of an answer.
   * @param clock undefined if the node has no trusted time yet
   */
  heard(stamp: Stamp, clock: NodeClock | undefined): void {
    this.#hlc.merge(stamp);
    this.#heard = stamp;
    if (compareStamps(stamp, this.#observed) >= 0) this.#unknownSince = undefined;
    this.#lastAnswerHadClock = clock !== undefined;
    if (clock === undefined) return;
    this.#isEstimateRefused = false;
    const { ms, ageMs } = clock;
    // The clock reading may be up to one round trip old. So keep the previous estimate if it is later, but by no more than that round trip.
    const own = this.#ownClocks();
    const known = this.#knownMs(own) ?? ms;
    const nodeMs = Math.min(Math.max(ms, known), ms + ageMs);
    const latestMs = Math.min(known + this.lagMs(own), ms + ageMs);
    this.#node = { nodeMs, lagMs: Math.max(0, latestMs - nodeMs), wallMs: own.wallMs, monotonicMs: own.monotonicMs };
  }

  /** Returns by how much the estimate of the nodes' time may be behind. It is infinite if there is no reading, or only a stale one. */
  lagMs(own: OwnClocks = this.#ownClocks()): number {
    if (this.#node === undefined) return Infinity;
    const { byWall, byMonotonic } = this.#since(this.#node, own);
    return byMonotonic > staleAfterMs || byWall - byMonotonic > maxGainMs ? Infinity : this.#node.lagMs;
  }

  /** Returns the time since the last reading. The time is infinite if the reading is missing or stale. */
  ageMs(): number {
    const own = this.#ownClocks();
    return this.#node && this.lagMs(own) < Infinity ? own.monotonicMs - this.#node.monotonicMs : Infinity;
  }

  /** Records an existing version. Later stamps are higher than this version, as long as some node still knows the version. */
  observed(stamp: Stamp): void {
    this.#hlc.merge(stamp);
    this.#observed = later(this.#observed, stamp);
  }

  stamp(): Version {
    const { ms, counter } = this.#hlc.issue(this.#stampMs());
    return { ms, counter, actor: this.#actor };
  }

  /**
   * Returns the deadline of a value that is written now, in milliseconds since 1970. Returns `undefined` if the
   * coordinator must set it: no node has reported its clock, or this machine has since slept or had its clock set.
   */
  deadlineAfter(ttlMs: number): number | undefined {
    const nowMs = this.#knownMs();
    return nowMs === undefined ? undefined : Math.min(Math.trunc(nowMs) + ttlMs, maxDeadlineMs);
  }

  /**
   * Sets the clock back after a node refused a stamp as too far ahead; its answer must have been passed to `heard`.
   * Refused stamps exist nowhere, so later ones need not be higher. Only the first of several refusals has an effect.
   */
  refusedAsAhead(): void {
    const now = this.#clock.monotonicMs();
    this.#unknownSince ??= now;
    // Forget the observed version. The only member that had it may be gone for good, and then nodes would refuse every write.
    if (now - this.#unknownSince >= maxUnknownMs) this.#observed = zeroStamp;
    this.#isEstimateRefused = !this.#lastAnswerHadClock;
    const lowest = later(this.#observed, this.#heard);
    if (this.latest.ms <= Math.max(lowest.ms + 1, this.#stampMs())) return;
    this.#hlc = new HybridLogicalClock(lowest);
    this.#actor = this.#newActor();
  }

  /**
   * Makes the next stamp the time at which its request will reach the node. A frequently written strong key refuses stamps older than its
   * last few writes, so it would otherwise always refuse a distant client. The estimate of the nodes' time is half a round trip behind.
   */
  leadBy(roundTripMs: number): void {
    const arrivalMs = Number.isFinite(roundTripMs) ? Math.trunc(this.#stampMs() + roundTripMs) : 0;
    this.#hlc.merge({ ms: Math.max(arrivalMs, this.#heard.ms + 1), counter: 0 });
  }

  #stampMs(): number {
    return this.#isEstimateRefused ? 0 : this.nowMs();
  }

  /**
   * Estimates the nodes' time. Returns undefined if no node has reported it, or if this machine's two clocks disagree about the time since
   * that report.
   */
  #knownMs(own: OwnClocks = this.#ownClocks()): number | undefined {
    if (this.#node === undefined) return undefined;
    const { byWall, byMonotonic } = this.#since(this.#node, own);
    return Math.abs(byWall - byMonotonic) > maxDriftMs ? undefined : this.#node.nodeMs + byMonotonic;
  }

  /**
   * Estimates the nodes' time by the monotonic clock. That clock may stop while the machine sleeps, so the wall clock counts if it has
   * gained much. Nodes refuse a stamp that is wrongly so far ahead. They would accept a smaller lead, which would beat later writes.
   */
  nowMs(): number {
    if (this.#node === undefined) return this.#clock.wallMs();
    const { byWall, byMonotonic } = this.#since(this.#node, this.#ownClocks());
    return this.#node.nodeMs + (byWall - byMonotonic > maxDriftMs ? byWall : byMonotonic);
  }

  #since(
    heard: HeardClock,
    { wallMs, monotonicMs }: OwnClocks,
  ): { readonly byWall: number; readonly byMonotonic: number } {
    return { byWall: wallMs - heard.wallMs, byMonotonic: monotonicMs - heard.monotonicMs };
  }

  #ownClocks(): OwnClocks {
    return { wallMs: this.#clock.wallMs(), monotonicMs: this.#clock.monotonicMs() };
  }
}

function later(a: Stamp, b: Stamp): Stamp {
  return compareStamps(a, b) >= 0 ? a : b;
}
