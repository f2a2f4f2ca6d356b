/**
 * Adapts the number of requests in flight to what the nodes answer promptly. An overloaded node refuses the rest as `BUSY`.
 */

/** The initial number of requests in flight. A higher value speeds up bursts, but more requests fail if the nodes are already busy. */
const initialLimit = 64;
const minLimit = 16;
/** The most requests in flight. A higher value is faster with distant nodes, but leaves more writes in doubt when a node is lost. */
const maxLimit = 1024;
/** A request is late after this share of its timeout. A higher value keeps more requests in flight if nodes are distant or busy. */
const lateShare = 0.2;

export class SendLimit {
  #requests = initialLimit;
  /** The numbers of ended requests and of late requests since the limit was last adjusted. */
  #ended = 0;
  #late = 0;
  readonly #bounds = new Set<{ readonly ms: number }>();
  /** The lowest latency bound in `#bounds`. A removed bound stays in effect until the send limit is next adjusted. */
  #boundMs = Number.POSITIVE_INFINITY;
  /** When a refusal last halved the limit, in monotonic milliseconds. */
  #cutAt = Number.NEGATIVE_INFINITY;
  /**
   * The limit after the last halving. Above it the limit grows by an eighth instead of doubling, so that few requests are refused again.
   */
  #cutTo = maxLimit;

  /** The current limit, which may be fractional. */
  get requests(): number {
    return this.#requests;
  }

  /** Adds a latency bound: requests that take longer than `ms` count as late, until the returned function is called. */
  boundLatency(ms: number): () => void {
    const bound = { ms };
    this.#bounds.add(bound);
    this.#boundMs = Math.min(this.#boundMs, ms);
    return () => void this.#bounds.delete(bound);
  }

  /** Halves the limit because a node was busy. The other requests that were sent under the old limit do not halve it again. */
  refused(sentAt: number, now: number): void {
    if (sentAt <= this.#cutAt) return;
    this.#cutAt = now;
    this.#cutTo = Math.max(minLimit, this.#requests / 2);
    this.#set(this.#cutTo);
  }

  /** Records the end of a request. Returns true if it was late. */
  ended(afterMs: number, timeoutMs: number): boolean {
    const isLate = afterMs > Math.min(timeoutMs * lateShare, this.#boundMs);
    this.count(isLate, 1);
    return isLate;
  }

  /**
   * Counts ended requests. After as many requests as the limit allows, the limit doubles, or halves if most were late. A
   * few late ones prove nothing, because some requests are slow by nature.
   */
  count(areLate: boolean, ended: number): void {
    this.#ended += ended;
    if (areLate) this.#late += ended;
    if (this.#ended < this.#requests) return;
    const requests = this.#requests;
    if (this.#late > this.#ended / 2) this.#set(requests / 2);
    else this.#set(requests * (requests < this.#cutTo ? 2 : 1.125));
    this.#boundMs = Number.POSITIVE_INFINITY;
    for (const { ms } of this.#bounds) this.#boundMs = Math.min(this.#boundMs, ms);
  }

  #set(requests: number): void {
    this.#requests = Math.min(maxLimit, Math.max(minLimit, requests));
    this.#ended = 0;
    this.#late = 0;
  }
}
