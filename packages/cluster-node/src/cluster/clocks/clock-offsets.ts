/**
 * How far the wall clocks of the other members are from this one's, and this one's wall clock corrected by them.
 *
 * A sample says between which two times a member's clock was (Cristian 1989): it was read after the question had left and
 * before the answer came. Samples are held against the monotonic clock, so that one's own wall clock has no part in them:
 * when it is set, all offsets are right again at once.
 *
 * The corrected clock is the median of all members' clocks, as far as it is certain: this member's own, moved no further than
 * to where no majority of the members is surely ahead of it, nor behind it. A member whose clock is not known counts as one
 * that agrees. So one wrong clock among three moves nobody but its own member, and that one once it heard both others; of the
 * two middle clocks of an even number the nearer to one's own is taken, so that a tie moves nobody who may be right; and who
 * heard too few goes by its own clock.
 *
 * The clock of a member that stopped runs on here, and is known less exactly with time.
 */
import type { Clock, Log } from '../../base/ports.ts';
import type { CertainTime } from './certain-time.ts';

interface ClockSample {
  readonly member: string;
  /** Monotonic milliseconds here when the question left, and when the answer came. */
  readonly sentAt: number;
  readonly receivedAt: number;
  /** The member's wall clock in between, in milliseconds since 1970, rounded down. */
  readonly wallMs: number;
}

/** What is known of one member's wall clock. */
export interface ClockOffset {
  readonly member: string;
  /** How far it is ahead of this member's; negative: behind. */
  readonly offsetMs: number;
  /** The true offset is at most so much more or less, unless the member's clock was set since. */
  readonly errorMs: number;
  /** Since it was asked. */
  readonly ageMs: number;
}

/** Between which two numbers a member's wall clock minus the monotonic clock here was. */
interface Bounds {
  readonly low: number;
  readonly high: number;
  /** Monotonic milliseconds when the member was asked. */
  readonly at: number;
  /** Since when the two clocks have run evenly, as far as is known. */
  readonly steadySince: number;
}

/** For at least so long a sample counts in any case, though the member's clock may have been set. */
export const clockSampleKeptMs = 30_000;
/** The same for each member of a large cluster: gossip asks almost all of them meanwhile (three a second, by chance). */
const keptMsPerMember = 2000;
/** Time makes samples wider: how often that is looked at. */
const recomputeEveryMs = 250;
/** Of the time since, by which a sample grows wider: more than quartz drifts, or a daemon bends a clock (0.0005). */
const drift = 0.001;

export class ClockOffsets {
  readonly #clock: Clock;
  readonly #certain: Pick<CertainTime, 'nowMs'>;
  readonly #others: () => readonly string[];
  readonly #samples = new Map<string, Bounds>();
  /** The same of this member's own clock. */
  #own: Bounds;
  /** Between which two numbers the wall clock minus the monotonic clock here must be for no majority to be on one side of it. */
  #low = Number.NEGATIVE_INFINITY;
  #high = Number.POSITIVE_INFINITY;
  /** As the low bound, of a majority that this member's own clock is one of. */
  #lowWithOwn = Number.NEGATIVE_INFINITY;
  /** The high bound of the other member whose clock is the latest. */
  #latest = Number.POSITIVE_INFINITY;
  /** Monotonic milliseconds from which on these bounds are to be found anew. */
  #recomputeAt = Number.NEGATIVE_INFINITY;

  /**
   * @param others returns the ids of all other members of the cluster
   * @param certain the corrected clock is never behind this time
   */
  constructor(clock: Clock, others: () => readonly string[], certain: Pick<CertainTime, 'nowMs'> = { nowMs: () => 0 }) {
    this.#clock = clock;
    this.#certain = certain;
    this.#others = others;
    this.#own = this.#sampleOwnClock();
  }

  /** Takes in a sample; what cannot be one, or is of nobody known, changes nothing. */
  heard({ member, ...sample }: ClockSample): void {
    const { sentAt, receivedAt } = sample;
    if (receivedAt < sentAt || !this.#others().includes(member)) return;
    const known = this.#samples.get(member);
    const bounds = boundsOf(sample);
    this.#samples.set(member, known === undefined ? bounds : better(bounds, known, receivedAt));
    this.#recompute(receivedAt);
  }

  /**
   * This member's wall clock, corrected: milliseconds since 1970. It may go backwards, as wall clocks do, but not behind what is
   * certain.
   */
  correctedMs(): number {
    return Math.max(this.#median(), this.#certain.nowMs());
  }

  /**
   * As {@link correctedMs}, but no later than the latest of the other clocks that are known: if this member's clock is ahead of all of
   * them, and too few were heard to correct it, it may be wrong.
   */
  cautiousMs(): number {
    return Math.max(Math.min(this.#median(), this.#latest + this.#clock.monotonicMs()), this.#certain.nowMs());
  }

  /** What to tell others who ask for this member's wall clock: where all that are known are behind what is certain, that instead. */
  toldMs(): number {
    const wallMs = this.#clock.wallMs();
    const certainMs = this.#certain.nowMs();
    return this.#median() < certainMs ? Math.max(wallMs, certainMs) : wallMs;
  }

  /** What the corrected clock is ahead of this member's wall clock; negative: behind. */
  get correctionMs(): number {
    return this.correctedMs() - this.#clock.wallMs();
  }

  /** The latest time that a majority of the members' clocks has surely reached; `-Infinity` while too few members were heard. */
  reachedMs(): number {
    const now = this.#refreshedNow();
    return Math.max(this.#low + now, Math.min(this.#lowWithOwn + now, this.#clock.wallMs()));
  }

  /** Whether so many were heard that they would correct this member's clock if they agreed that it is wrong. */
  get isJudged(): boolean {
    this.#refreshedNow();
    return this.#high !== Number.POSITIVE_INFINITY;
  }

  /** Of the members whose clocks are known. */
  all(): readonly ClockOffset[] {
    const now = this.#refreshedNow();
    const own = this.#clock.wallMs() - now;
    return Array.from(this.#samples, ([member, sample]) => {
      const { low, high } = widened(sample, now);
      const [offsetMs, errorMs] = [Math.round((low + high) / 2 - own), Math.ceil((high - low) / 2)];
      return { member, offsetMs, errorMs, ageMs: Math.round(now - sample.at) };
    });
  }

  #median(): number {
    const now = this.#refreshedNow();
    return Math.min(Math.max(this.#clock.wallMs(), this.#low + now), this.#high + now);
  }

  /** Monotonic milliseconds, at which the bounds hold: also in a process that stood still for long. */
  #refreshedNow(): number {
    const now = this.#clock.monotonicMs();
    if (now >= this.#recomputeAt) this.#recompute(now);
    return now;
  }

  /** Two majorities share a member, whose sample is in order: so the low bound never exceeds the high one. */
  #recompute(now: number): void {
    this.#dropStaleSamples(now);
    const samples = Array.from(this.#samples.values(), (sample) => widened(sample, now));
    // The clocks up to this index are a majority of all members.
    const last = Math.floor((this.#others().length + 1) / 2);
    const lows = samples.map(({ low }) => low).sort((a, b) => b - a);
    const highs = samples.map(({ high }) => high).sort((a, b) => a - b);
    this.#low = lows[last] ?? Number.NEGATIVE_INFINITY;
    this.#high = highs[last] ?? Number.POSITIVE_INFINITY;
    this.#latest = highs.at(-1) ?? Number.POSITIVE_INFINITY;
    this.#lowWithOwn = last === 0 ? Number.POSITIVE_INFINITY : (lows[last - 1] ?? Number.NEGATIVE_INFINITY);
  }

  /**
   * An old sample rests on the monotonic clock alone. It holds while any clock that can be seen, this member's own or one that was
   * heard lately, has run evenly with that since. Where all have jumped, it was the monotonic clock that stood still: as it does
   * while a machine sleeps.
   */
  #dropStaleSamples(now: number): void {
    const others = new Set(this.#others());
    const keptMs = Math.max(clockSampleKeptMs, keptMsPerMember * (others.size + 1));
    for (const member of this.#samples.keys()) if (!others.has(member)) this.#samples.delete(member);
    const recent = [...this.#samples.values()].filter(({ at }) => now - at < keptMs);
    this.#own = better(this.#sampleOwnClock(), this.#own, now);
    const steadySince = Math.min(this.#own.steadySince, ...recent.map((sample) => sample.steadySince));
    this.#recomputeAt = Math.min(now + recomputeEveryMs, ...recent.map(({ at }) => at + keptMs));
    for (const [member, { at }] of this.#samples) {
      if (now - at >= keptMs && at < steadySince) this.#samples.delete(member);
    }
  }

  #sampleOwnClock(): Bounds {
    const clock = this.#clock;
    return boundsOf({ sentAt: clock.monotonicMs(), wallMs: clock.wallMs(), receivedAt: clock.monotonicMs() });
  }
}

/**
 * Says in the log that this member's wall clock is off, once, and once that it is right again. To be called at every tick.
 * @param mostMs by how much the clock may be off without a word
 */
export function clockAlarm(offsets: ClockOffsets, log: Log, maxMs: number): () => void {
  let isOff = false;
  return () => {
    const aheadMs = Math.round(-offsets.correctionMs);
    const offBy = Math.abs(aheadMs);
    if (!isOff && offBy > maxMs) {
      isOff = true;
      log.warn('clock-off', { aheadMs, mostMs: maxMs });
    } else if (isOff && offBy <= maxMs / 2 && offsets.isJudged) {
      // Not at the limit itself, where it may linger, nor because nobody is heard any more.
      isOff = false;
      log.info('clock-right', { aheadMs });
    }
  };
}

/** Both clocks may show whole milliseconds only, and so be as much behind what they are. */
function boundsOf({ sentAt, receivedAt, wallMs }: Omit<ClockSample, 'member'>): Bounds {
  return { low: wallMs - 1 - receivedAt, high: wallMs + 1 - sentAt, at: sentAt, steadySince: sentAt };
}

/** Of two samples that agree the narrower, of two that do not the one asked for later: the clock was set in between. */
function better(newer: Bounds, older: Bounds, now: number): Bounds {
  const [a, b] = [widened(newer, now), widened(older, now)];
  if (a.low > b.high || b.low > a.high) return newer.at >= older.at ? newer : older;
  const narrower = a.high - a.low <= b.high - b.low ? newer : older;
  return { ...narrower, steadySince: older.steadySince };
}

function widened({ low, high, ...sample }: Bounds, now: number): Bounds {
  const more = Math.max(0, now - sample.at) * drift;
  return { low: low - more, high: high + more, ...sample };
}
