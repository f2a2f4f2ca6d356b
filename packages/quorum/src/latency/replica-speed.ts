/**
 * The rule by which clients and coordinators choose a replica, and hedge (Dean and Barroso, "The Tail at Scale", 2013).
 *
 * - A request goes to its usual replica, unless that one is far slower than another, or has not yet proved that it can take so many.
 * - A request is late once it has taken longer than all recent ones at its replica, or at the spare replica that a hedge would ask.
 *   The spare counts because the latencies of a faulty replica rise with its fault.
 * - A late request hedges within a budget, since all replicas may be slow. It needs no budget if its replica alone is stalled.
 *
 * All moments are in monotonic milliseconds.
 */

/** Latencies are compared within one weight: a write takes longer than a read, and a value longer than its version. */
export type Weight = 'light' | 'heavy';

/** A smaller difference in latency is as likely a pause of this process as a slow replica. */
const noiseMs = 4;
/** A replica is far slower if it takes this multiple of another's latency. */
const slowFactor = 2;
/** The least share of a new sample in the mean latency. */
const sampleShare = 0.1;
/** What is known of a replica counts half after this long. So a slow replica is tried again, and an unused one must prove itself again. */
const halfLifeMs = 3000;
/** The peak covers one to two blocks of this many answers. Whatever their distribution, about one answer in a hundred exceeds it. */
const answersPerBlock = 64;
/** A replica may have this many requests in flight, and one more for each recent answer. */
const initialWindow = 4;
/** A replica that has been silent for this long is tried again, because its last requests may just be lost. */
const maxSilenceMs = 10_000;

const unknown = Number.POSITIVE_INFINITY;
const longAgo = Number.NEGATIVE_INFINITY;

/** What one caller knows about the speed of one replica. Each `asked` must be followed by one `answered` or `failed`. */
export class ReplicaSpeed {
  readonly #light = new Latencies();
  readonly #heavy = new Latencies();
  #inFlight = 0;
  /** The first request since the last reply. */
  #silentSince = longAgo;
  #heardAt = longAgo;
  #lastLatencyMs = 0;
  /** The number of answers, each of which counts less as it ages. It is valid at `#heardAt`. */
  #recentAnswers = 0;

  asked(weight: Weight, now: number): void {
    this.#inFlight += 1;
    if (now - this.#silentSince > maxSilenceMs) this.#silentSince = now;
    this.#of(weight).usedAt = now;
  }

  /** Call it also if the caller no longer needs the answer. */
  answered(weight: Weight, askedAt: number, now: number): void {
    this.failed();
    this.#recentAnswers = this.#recentAnswers * fading(now - this.#heardAt) + 1;
    this.#heardAt = now;
    this.#lastLatencyMs = now - askedAt;
    this.#of(weight).add(this.#lastLatencyMs, now);
  }

  /** A refusal or a lost link says nothing about speed. */
  failed(): void {
    this.#inFlight -= 1;
    this.#silentSince = longAgo;
  }

  /** The mean latency, or the time for which the replica has been silent if that is longer. It is 0 for an unknown replica. */
  expectedMs(weight: Weight, now: number): number {
    const { meanMs, usedAt } = this.#of(weight);
    return Math.max(meanMs * fading(now - usedAt), this.#silentMs(now));
  }

  /** The highest recent latency, which is about the 99th percentile. It is infinite for an unknown replica. */
  peakMs(weight: Weight): number {
    return this.#of(weight).peakMs;
  }

  /** False if no other replica can {@link overtake} this one. */
  mayYield(weight: Weight, now: number): boolean {
    return this.expectedMs(weight, now) > noiseMs || this.#isFull(now);
  }

  /** True if a request should go to this replica instead of its usual one. */
  overtakes(usual: ReplicaSpeed, weight: Weight, now: number): boolean {
    const [ownMs, usualMs] = [this.expectedMs(weight, now), usual.expectedMs(weight, now)];
    if (usual.#isFull(now) && !this.#isFull(now) && !isFarSlower(ownMs, usual.peakMs(weight))) return true;
    // Without the queues, all the load of a busy cluster would swing from one replica to the next.
    return isFarSlower(usualMs, ownMs) && this.#costAt(ownMs) < usual.#costAt(usualMs);
  }

  /**
   * After how long a request to this replica is late. That is never while both replicas are unknown, or while the spare has been
   * silent for longer.
   */
  lateMs(spare: ReplicaSpeed | undefined, weight: Weight, now: number): number {
    if (spare === undefined) return noiseMs + this.peakMs(weight);
    return noiseMs + Math.max(Math.min(this.peakMs(weight), spare.peakMs(weight)), spare.#silentMs(now));
  }

  /**
   * True if a request may hedge without budget: this replica has answered nothing for {@link lateMs}, while the spare is idle, or
   * has answered far sooner in that time.
   */
  isStalled(spare: ReplicaSpeed, weight: Weight, askedAt: number, now: number): boolean {
    const since = Math.max(askedAt, this.#heardAt);
    if (now < since + this.lateMs(spare, weight, now)) return false;
    return spare.#inFlight === 0 || (spare.#heardAt > since && isFarSlower(now - since, spare.#lastLatencyMs));
  }

  #of(weight: Weight): Latencies {
    return weight === 'light' ? this.#light : this.#heavy;
  }

  #silentMs(now: number): number {
    const silentMs = now - this.#silentSince;
    return silentMs > maxSilenceMs ? 0 : silentMs;
  }

  #isFull(now: number): boolean {
    const excess = this.#inFlight - initialWindow;
    return excess >= 0 && excess >= this.#recentAnswers * fading(now - this.#heardAt);
  }

  #costAt(latencyMs: number): number {
    return (latencyMs + noiseMs) * (this.#inFlight + 1);
  }
}

/**
 * Returns the replica that a request should go to, or undefined if there is none.
 * @param replicas in their usual order
 * @param speedOf returns undefined for a replica that keeps its place: it neither overtakes nor yields
 */
export function chooseReplica(
  replicas: readonly string[],
  speedOf: (replica: string) => ReplicaSpeed | undefined,
  weight: Weight,
  now: number,
): string | undefined {
  let [chosen] = replicas;
  let best = chosen === undefined ? undefined : speedOf(chosen);
  if (best?.mayYield(weight, now) !== true) return chosen;
  for (const replica of replicas.slice(1)) {
    const speed = speedOf(replica);
    if (speed?.overtakes(best, weight, now) === true) [chosen, best] = [replica, speed];
  }
  return chosen;
}

class Latencies {
  meanMs = 0;
  peakMs = unknown;
  /** The last request or answer. A request restores the faded mean, so a slow replica is tried with one request at a time. */
  usedAt = longAgo;
  #heardAt = longAgo;
  #blockPeakMs = 0;
  #earlierPeakMs = 0;
  #answersInBlock = 0;

  add(latencyMs: number, now: number): void {
    this.meanMs += Math.max(sampleShare, 1 - fading(now - this.#heardAt)) * (latencyMs - this.meanMs);
    this.#heardAt = now;
    this.usedAt = now;
    this.#blockPeakMs = Math.max(this.#blockPeakMs, latencyMs);
    this.peakMs = Math.max(this.#earlierPeakMs, this.#blockPeakMs);
    if ((this.#answersInBlock += 1) < answersPerBlock) return;
    this.#earlierPeakMs = this.#blockPeakMs;
    this.#blockPeakMs = 0;
    this.#answersInBlock = 0;
  }
}

function fading(ageMs: number): number {
  return Math.exp((-Math.LN2 * ageMs) / halfLifeMs);
}

function isFarSlower(latencyMs: number, otherMs: number): boolean {
  return latencyMs > slowFactor * otherMs + noiseMs;
}
