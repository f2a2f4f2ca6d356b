/**
 * The calls of one kind that wait in the send queue. Under a lasting overload most of them would wait only to be refused, and the
 * waiting would take the processor from those that run. So once a call has timed out here, the line stays short.
 */
import type { CallContext } from './call-context.ts';
import type { QueueWait } from './queue-wait.ts';

/** The wait that a short line aims at, as a share of a call's timeout. Higher: it absorbs longer stalls. Lower: calls end sooner. */
export const shortShare: number = 1 / 8;
/**
 * An option for `@kv/collections`, in milliseconds: the call is refused if others have waited this long in the send queue.
 * So a lasting overload leaves no long backlog, and a burst is still served whole.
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
    this.#expiredTimeoutMs = Math.max(timeoutMs, now < this.#isShortUntil ? this.#expiredTimeoutMs : 0);
    this.#isShortUntil = Math.max(this.#isShortUntil, now + timeoutMs);
  }

  /** True if the call must not join the line. */
  isTooLongFor({ timeoutMs, [maxBacklog]: maxBacklogMs }: WaitTerms, now: number): boolean {
    const { first } = this;
    if (first === undefined) return false;
    const waitedMs = now - first.since;
    if (maxBacklogMs !== undefined && waitedMs > maxBacklogMs) return true;
    const isAffected = timeoutMs !== undefined && timeoutMs > 0 && timeoutMs <= this.#expiredTimeoutMs;
    if (!isAffected || now >= this.#isShortUntil) return false;
    // The line is expected to advance as it has since its first call arrived.
    const expectedMs = (this.#waits.size * waitedMs) / Math.max(1, this.#sent - (this.#waits.get(first) ?? 0));
    if (expectedMs <= shortShare * timeoutMs) return false;
    this.#isShortUntil = Math.max(this.#isShortUntil, now + timeoutMs);
    return true;
  }
}
