/**
 * Schedules the reads that leave the calling thread. It limits the reads in flight, gives requests priority over
 * background work, lets flows take turns, and drops reads whose deadline has passed.
 */

import { StorageError } from '../base/errors.ts';
import type { StorageFile } from '../ports/file-system.ts';
import { FairQueue, type Flow } from './fair-queue.ts';
import { RunningReads } from './running-reads.ts';

export interface ReadOptions {
  /** If true, the read yields to foreground reads. Default false. */
  readonly background?: boolean | undefined;
  /**
   * The time on the engine's monotonic clock after which the result is useless. The read fails with `READ_DROPPED` if it has not started by
   * then, or if the queue is full and the read's flow has used up its share. Default: no deadline.
   */
  readonly deadlineMs?: number | undefined;
  /**
   * Whose read this is, such as `[customer, connection]`. While reads wait for the disk, the customers take turns, and
   * so do the connections of each customer. Default: all reads without a flow share one turn.
   */
  readonly flow?: Flow | undefined;
}

export const READ_OPTION_NAMES: Readonly<Record<keyof ReadOptions, true>> = {
  background: true,
  deadlineMs: true,
  flow: true,
};

/** Reads off the calling thread, as {@link StorageFile.read} does. */
export interface DiskReader {
  read(file: StorageFile, position: number, length: number, memory?: Uint8Array): Promise<Uint8Array>;
}

/** Says how a lookup reads data that is not in memory: synchronously with `disk`, or asynchronously with a reader. */
export type ReadFrom = 'disk' | DiskReader;

/** Bypasses the queue. For jobs and verification, which have their own thread or rate limit. */
export const unqueued: DiskReader = { read: (file, position, length, memory) => file.read(position, length, memory) };

/**
 * Limits the waiting reads, and so the memory of requests that arrive faster than the disk serves them. A flow that has less than its share
 * of this limit may still queue, so that other flows cannot lock it out.
 */
const MAX_WAITING = 4096;
/** Background work gets at most this share of the reads in flight. */
const BACKGROUND_SHARE = 1 / 4;

interface QueuedRead {
  readonly begin: () => Promise<Uint8Array>;
  readonly deadlineMs: number;
  readonly resolve: (bytes: Uint8Array) => void;
  readonly reject: (error: unknown) => void;
}

/** The queued reads of one priority. */
class Lane extends FairQueue<QueuedRead> {
  inFlight = 0;
}

export class ReadQueue {
  /** Counters that the engine's statistics report under the same names. */
  readonly counts: { diskReads: number; diskReadMs: number; droppedReads: number } = {
    diskReads: 0,
    diskReadMs: 0,
    droppedReads: 0,
  };
  /** Counts the asynchronous lookups and iterators that are not background work, even if they need no disk read. */
  foregroundCalls = 0;
  /** Counts the disk reads of the calls in `foregroundCalls`. */
  foregroundReads = 0;
  readonly running: RunningReads = new RunningReads();
  readonly #limit: number;
  readonly #monotonicMs: () => number;
  readonly #requests: Lane = new Lane();
  readonly #background: Lane = new Lane();
  /** The number of pending `hurryUntil` calls. While it is above 0, background reads have priority over requests. */
  #hurried = 0;

  /** `limit` is the maximum number of reads in flight. */
  constructor(limit: number, monotonicMs: () => number) {
    this.#limit = limit;
    this.#monotonicMs = monotonicMs;
  }

  get inFlight(): number {
    return this.#requests.inFlight + this.#background.inFlight;
  }

  get waiting(): number {
    return this.#requests.size + this.#background.size;
  }

  reader(options: ReadOptions | undefined): DiskReader {
    if (options?.background !== true) this.foregroundCalls++;
    return new QueuedReader(this, options);
  }

  /** Queues a read, which `begin` starts. */
  enqueue(begin: () => Promise<Uint8Array>, options: ReadOptions | undefined): Promise<Uint8Array> {
    const lane = options?.background === true ? this.#background : this.#requests;
    if (lane === this.#requests) this.foregroundReads++;
    const deadlineMs = options?.deadlineMs ?? Infinity;
    if (deadlineMs < Infinity && lane.size >= MAX_WAITING && !lane.isWithinShare(options?.flow, MAX_WAITING)) {
      return Promise.reject(this.#dropped(`${MAX_WAITING} reads wait for the disk already`));
    }
    return new Promise((resolve, reject) => {
      // A read that starts at once does not wait for a turn, so its flow is ignored.
      const flow = this.inFlight < this.#limit ? undefined : options?.flow;
      lane.push({ begin, deadlineMs, resolve, reject }, flow);
      this.#beginWaiting();
    });
  }

  /** Lets background reads go first until the promise resolves, because requests wait for them. */
  hurryUntil(done: Promise<unknown> | undefined): void {
    this.#hurried++;
    void Promise.resolve(done).then(() => this.#hurried--);
    this.#beginWaiting();
  }

  #beginWaiting(): void {
    for (let lane = this.#nextLane(); lane !== undefined; lane = this.#nextLane()) {
      const read = lane.shift();
      const now = this.#monotonicMs();
      if (now > read.deadlineMs) read.reject(this.#dropped('its deadline passed while it waited for the disk'));
      else void this.#run(read, lane, now);
    }
  }

  /**
   * Chooses the lane whose read starts next. Background work may keep one read in flight, so that repair and
   * rebalancing finish even on a busy disk.
   */
  #nextLane(): Lane | undefined {
    if (this.inFlight >= this.#limit) return undefined;
    const { size: waiting, inFlight } = this.#background;
    if (this.#hurried > 0 && waiting > 0) return this.#background;
    if (this.#requests.size > 0 && (waiting === 0 || inFlight > 0 || this.#limit === 1)) return this.#requests;
    return waiting > 0 && inFlight < this.#limit * BACKGROUND_SHARE ? this.#background : undefined;
  }

  async #run({ begin, resolve, reject }: QueuedRead, lane: Lane, begunAt: number): Promise<void> {
    lane.inFlight++;
    try {
      resolve(await begin());
    } catch (error) {
      reject(error);
    }
    lane.inFlight--;
    this.counts.diskReads++;
    this.counts.diskReadMs += this.#monotonicMs() - begunAt;
    this.#beginWaiting();
  }

  #dropped(why: string): StorageError {
    this.counts.droppedReads++;
    return new StorageError('READ_DROPPED', `a read was dropped: ${why}`);
  }
}

class QueuedReader implements DiskReader {
  readonly #queue: ReadQueue;
  readonly #options: ReadOptions | undefined;

  constructor(queue: ReadQueue, options: ReadOptions | undefined) {
    this.#queue = queue;
    this.#options = options;
  }

  read(file: StorageFile, position: number, length: number, memory?: Uint8Array): Promise<Uint8Array> {
    const { running } = this.#queue;
    const alone = (): Promise<Uint8Array> =>
      this.#queue.enqueue(() => running.read(file, position, length, memory), this.#options);
    // A background read never joins a running read: background work is paced, and must not wait for a request's read that is stuck.
    if (this.#options?.background === true) return alone();
    // If the shared read fails, read again alone, so that one failed disk read fails only one lookup.
    return running.join(file, position, length, memory)?.catch(alone) ?? alone();
  }
}
