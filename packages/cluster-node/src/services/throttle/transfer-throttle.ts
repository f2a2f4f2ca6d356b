/**
 * Slows copying down while the cluster is busy with the requests of clients. Few pages are copied at the same time. If the member that
 * gives them serves clients, and pages take longer than the shortest time so far, a pause follows each page. The pause grows with the time
 * that pages take.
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
/** How long a page takes at the moment is the average of this many pages: a single page may be quick by chance. */
const averagedPages = 8;
/** The shortest time for a page changes with the data. So it is assumed to rise by this part in a minute. */
const risePerMinute = 0.02;
/** The time for an entry and for an empty page, given as the number of bytes of a value that take as long. */
const entryBytes = 512;
const emptyPageBytes = 64 * 1024;
/** There is no pause if a page takes at most this many times the shortest time plus `unnoticedMs`. */
const usualTimes = 1.5;
const unnoticedMs = 2;
const longestPauseMs = 250;
/** The longest pause for each millisecond that the page took: copying gets at least a fifth of the time, even if pages stay slow. */
const longestPauseTimes = 4;
/** Clients that paused for this long may be gone. */
const busyMs = 1000;

export class TransferThrottle {
  readonly #parts: TransferThrottleParts;
  readonly #waiting: (() => void)[] = [];
  #onTheirWay = 0;
  #pages = 0;
  /** Milliseconds for a byte. */
  #average = 0;
  #best = Infinity;
  #bestAt = 0;
  /** Requests that this member had served at the last call of {@link busyForMs}. */
  #served = 0;
  #askedAt = -Infinity;
  #busyUntil = 0;
  /** Whether the last page failed, was slow, or came from a member that serves clients. */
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

  /** How many bytes the next page may have. */
  get pageBytes(): number {
    return this.#isSmallNext || this.busyForMs() > 0 ? smallPageBytes : largePageBytes;
  }

  /**
   * Copies a page when its turn comes.
   * @param comesLast waits behind all others: a range that fails again and again must not take their turns
   */
  async giveWay<Page extends Pick<CopiedRange, 'entries' | 'busyForMs'>>(
    copy: () => Promise<Page>,
    comesLast = false,
  ): Promise<Page> {
    if (this.#onTheirWay < pagesAtOnce) this.#onTheirWay += 1;
    else await new Promise<void>((turn) => (comesLast ? this.#waiting.unshift(turn) : this.#waiting.push(turn)));
    const { clock, timers } = this.#parts;
    const startedAt = clock.monotonicMs();
    let pauseMs = longestPauseMs;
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
    return times <= usualTimes ? 0 : Math.min(longestPauseMs, tookMs * Math.min(longestPauseTimes, times - 1));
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

  /** Lets the next page begin. The one that came last goes first, so that the ranges become complete one after the other. */
  #next(): void {
    const turn = this.#waiting.pop();
    if (turn === undefined) this.#onTheirWay -= 1;
    else turn();
  }
}
