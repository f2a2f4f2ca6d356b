/**
 * The calls of one kind that wait in the send queue. Under a lasting overload most of them would wait only to be refused, and the
 * waiting would take the processor from those that run. So once a call has timed out here, the line stays short.
 */
import type { CallContext } from './call-context.ts';
import type { QueueWait } from './queue-wait.ts';

/** The share of its timeout that a request needs to run. It is refused if it cannot start with this much left. */
export const runTimeShare = 0.5;
/**
 * The wait that a short line aims at, as a share of a call's timeout. Higher: it absorbs longer stalls. Lower: fewer calls live long
 * enough for the garbage collector to copy them.
 */
const shortShare = 1 / 32;
/** A line stays short for this long. Without an end, it would go on refusing callers that a longer line could serve in time. */
const shortForMs = 5000;
/** The number of sent calls that an estimate of the rate needs, because answers come in batches. */
const minSample = 64;
/**
 * An option for `@kv/collections`, in milliseconds: the call is refused if others have waited this long in the send queue.
 * While refusals go on, the line holds half as much. So a lasting overload leaves no long backlog, and a burst is still served whole.
 */
const maxBacklog: unique symbol = Symbol.for('kv.maxBacklogMs');

export interface WaitTerms {
  /** Undefined for the default timeout, which pauses in the queue. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly [maxBacklog]?: number;
}

/** All moments are in monotonic milliseconds. */
export class Line {
  /** In the order of arrival, each with the value of `#sent` at that time. */
  readonly #waits = new Map<QueueWait, number>();
  /** The number of calls that have left this line to be sent. */
  #sent = 0;
  /** Calls with a longer timeout have had time enough so far. */
  #expiredTimeoutMs = 0;
  /** Until then new calls are refused if the line is too long. Each refusal extends it. */
  #refusesUntil = Number.NEGATIVE_INFINITY;
  /** The same for calls with a `maxBacklog`. */
  #backlogUntil = Number.NEGATIVE_INFINITY;
  #isShortUntil = Number.NEGATIVE_INFINITY;

  get first(): QueueWait | undefined {
    return this.#waits.size === 0 ? undefined : this.#waits.keys().next().value;
  }

  get all(): QueueWait[] {
    return [...this.#waits.keys()];
  }

  add(wait: QueueWait): void {
    this.#waits.set(wait, this.#sent);
  }

  remove(wait: QueueWait, isSent: boolean): void {
    this.#waits.delete(wait);
    if (isSent) this.#sent += 1;
  }

  /** Records that a call has timed out in this line. */
  expired({ hasOwnTimeout, timeoutMs }: CallContext, now: number): void {
    if (!hasOwnTimeout) return;
    this.#expiredTimeoutMs = Math.max(timeoutMs, now < this.#refusesUntil ? this.#expiredTimeoutMs : 0);
    this.#refused(timeoutMs, now);
  }

  /** True if the call must not join the line. */
  isTooLongFor({ timeoutMs = 0, [maxBacklog]: maxBacklogMs = Infinity }: WaitTerms, now: number): boolean {
    const { first } = this;
    if (first === undefined) return false;
    const waitedMs = now - first.since;
    // The line is expected to advance as it has since its first call arrived.
    const sent = this.#sent - (this.#waits.get(first) ?? 0);
    const expectedMs = (this.#waits.size * waitedMs) / Math.max(1, sent);
    // The wait of the first call alone would let the line grow to several times the bound whenever it has drained.
    const wasTooLong = sent > 0 && now < this.#backlogUntil;
    if (waitedMs > maxBacklogMs || (wasTooLong && 2 * expectedMs > maxBacklogMs)) {
      this.#backlogUntil = now + maxBacklogMs;
      return true;
    }
    if (now >= this.#refusesUntil || timeoutMs <= 0 || timeoutMs > this.#expiredTimeoutMs) return false;
    const expectedShare = expectedMs / timeoutMs;
    const isTooLong =
      now < this.#isShortUntil ? expectedShare > shortShare : sent >= minSample && expectedShare > 1 - runTimeShare;
    if (isTooLong) this.#refused(timeoutMs, now);
    return isTooLong;
  }

  #refused(timeoutMs: number, now: number): void {
    this.#refusesUntil = Math.max(this.#refusesUntil, now + timeoutMs);
    if (now >= this.#isShortUntil) this.#isShortUntil = now + shortForMs;
  }
}
