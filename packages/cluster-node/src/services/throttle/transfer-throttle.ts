/**
 * Throttles the transfer of ranges while the cluster serves clients. Few pages are in flight at once. If the sender is
 * busy and pages take longer than the best time so far, a pause follows each page. The pause grows with the time that
 * pages take.
 */
import type { CopiedEntry, CopiedRange } from '@kv/wire';
import type { Uses } from '../../base/basics.ts';

type TransferThrottleParts = Uses<'clock' | 'counters' | 'timers'>;

const pagesAtOnce = 2;
/** A member does nothing else while it sends or stores a page. So pages are small while clients are served. */
export const smallPageBytes: number = 224 * 1024;
const largePageBytes = 1024 * 1024;
/** After a page that took longer, the next one is small. On a slow link a large page would arrive too late and delay all other messages. */
const slowPageMs = 500;
/** The current time per page is averaged over this many pages, because a single page may be quick by chance. */
const averagedPages = 8;
/** The best time for a page changes with the data. So it is assumed to rise by this fraction per minute. */
const risePerMinute = 0.02;
/** The fixed costs of an entry and of an empty page, expressed as the number of value bytes that take as long. */
const entryBytes = 512;
const emptyPageBytes = 64 * 1024;
/** There is no pause if a page takes at most this many times the shortest time plus `unnoticedMs`. */
const usualTimes = 1.5;
const unnoticedMs = 2;
const maxPauseMs = 250;
/** The longest pause for each millisecond that the page took: copying gets at least a fifth of the time, even if pages stay slow. */
const maxPauseTimes = 4;
/** Clients that paused for this long may be gone. */
const busyMs = 1000;

export class TransferThrottle {
  readonly #parts: TransferThrottleParts;
  readonly #queue: (() => void)[] = [];
  #inFlight = 0;
  #pages = 0;
  /** The average milliseconds per byte. */
  #average = 0;
  #best = Infinity;
  #bestAt = 0;
  /** Requests that this member had served at the last call of {@link busyForMs}. */
  #served = 0;
  #askedAt = -Infinity;
  #busyUntil = 0;
  /** True if the last page failed, was slow, or came from a busy member. */
  #isSmallNext = true;

  constructor(parts: TransferThrottleParts) {
    this.#parts = parts;
  }

  /**
   * For how many milliseconds this member still counts as busy. Each call compares the number of served requests with the call before. If
   * there was more than one request per second, the member counts as busy for a second.
   */
  busyForMs(): number {
    const { clock, counters } = this.#parts;
    const { replicaReads, replicaWrites, replicaScans, acceptorPrepares, acceptorAccepts, acceptorQueries } = counters;
    const served = replicaReads + replicaWrites + replicaScans + acceptorPrepares + acceptorAccepts + acceptorQueries;
    const now = clock.monotonicMs();
    // In a large cluster seconds may pass between two calls. Requests before the first call do not count.
    if (served - this.#served > (now - this.#askedAt) / busyMs) this.#busyUntil = now + busyMs;
    this.#served = served;
    this.#askedAt = now;
    return Math.max(0, Math.ceil(this.#busyUntil - now));
  }

  /** The size limit of the next page. */
  get pageBytes(): number {
    return this.#isSmallNext || this.busyForMs() > 0 ? smallPageBytes : largePageBytes;
  }

  /**
   * Queues `copy`, which fetches one page, and runs it when the throttle allows.
   * @param comesLast puts it behind all others, so that a range that keeps failing does not starve them
   */
  async giveWay<Page extends Pick<CopiedRange, 'entries' | 'busyForMs'>>(
    copy: () => Promise<Page>,
    comesLast = false,
  ): Promise<Page> {
    if (this.#inFlight < pagesAtOnce) this.#inFlight += 1;
    else await new Promise<void>((resume) => (comesLast ? this.#queue.unshift(resume) : this.#queue.push(resume)));
    const { clock, timers } = this.#parts;
    const startedAt = clock.monotonicMs();
    let pauseMs = maxPauseMs;
    try {
      const page = await copy();
      const tookMs = clock.monotonicMs() - startedAt;
      this.#isSmallNext = page.busyForMs > 0 || tookMs > slowPageMs;
      pauseMs = Math.min(page.busyForMs, this.#pauseAfter(tookMs, page.entries));
      return page;
    } catch (error) {
      this.#isSmallNext = true;
      throw error;
    } finally {
      if (pauseMs === 0) this.#next();
      else timers.set(pauseMs, () => this.#next());
    }
  }

  /** The pause in milliseconds: the time of the page, multiplied by how far it exceeds the shortest time. */
  #pauseAfter(tookMs: number, entries: readonly CopiedEntry[]): number {
    const bytes = entries.reduce((sum, { value }) => sum + entryBytes + (value?.length ?? 0), emptyPageBytes);
    const times = tookMs / (this.#bestWith(tookMs / bytes) * bytes + unnoticedMs);
    return times <= usualTimes ? 0 : Math.min(maxPauseMs, tookMs * Math.min(maxPauseTimes, times - 1));
  }

  /** The shortest time for a byte in milliseconds, this page included; `Infinity` until enough pages were copied. */
  #bestWith(msPerByte: number): number {
    const now = this.#parts.clock.monotonicMs();
    const minutes = (now - this.#bestAt) / 60_000;
    this.#bestAt = now;
    this.#pages = Math.min(averagedPages, this.#pages + 1);
    this.#average += (msPerByte - this.#average) / this.#pages;
    if (this.#pages < averagedPages) return Infinity;
    this.#best = Math.min(this.#average, this.#best * (1 + risePerMinute * minutes));
    return this.#best;
  }

  /** Starts the next page. The queue is last in, first out, so that ranges complete one after the other. */
  #next(): void {
    const resume = this.#queue.pop();
    if (resume === undefined) this.#inFlight -= 1;
    else resume();
  }
}
