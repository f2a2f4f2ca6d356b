/**
 * Limits the work that this member coordinates at once. If all requests began on arrival, each round of each would wait behind all the
 * others, and most would miss their deadline half done. So a request waits here before it starts, or is refused with nothing done.
 * A request that has started never waits here again: steps, releases and the requests of other members bypass this limit.
 *
 * The limit follows the wait for the processor, here and at the members that answer (see `LagMonitor`). While they keep up, it grows
 * past any requests that wait for a key, a disk or a distant member.
 *
 * Each kind of work has a lane, so that cheap requests do not wait behind dear ones. Within a lane, tenants take turns.
 */
import { FairQueue, type Flow } from '@kv/lsm-storage/internal';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import { targetDelayMs } from '../../base/lag-monitor.ts';
import type { Responsiveness } from '../../cluster/calls/responsiveness.ts';
import type { Service } from '../../cluster/service.ts';
import type { Refused } from '../../coordinator/request/request-driver.ts';
import { CrowdedKeys } from './crowded-keys.ts';

const laneNames = ['read', 'write', 'scan', 'atomic-read', 'atomic-change', 'bulk'] as const;

export interface Work {
  readonly lane: (typeof laneNames)[number];
  /** The number of keys that the request works on at once. */
  readonly cost: number;
  /** The keys that an atomic change holds. See `CrowdedKeys`. */
  readonly keys?: readonly string[] | undefined;
  /** True if it counts against the limit, but never waits. */
  readonly isUrgent?: boolean;
}

export interface WaitTerms {
  readonly flow: Flow | undefined;
  readonly timeoutMs: number;
  /** The longest wait, if the client can wait more cheaply than this member. */
  readonly maxWaitMs?: number | undefined;
  /** Runs the request. It has its {@link Slot} by then. */
  readonly start: (slot: Slot, leftMs: number) => void;
  readonly refuse: Refused;
}

/** Call it when the request has its answer. Further calls do nothing. */
export type Slot = () => void;

interface Waiter {
  readonly work: Work;
  /** Both in monotonic milliseconds. */
  readonly deadline: number;
  readonly refuseAt: number;
  /** Undefined once it is refused. It then stays in its lane until its turn, without its request. */
  terms: WaitTerms | undefined;
}

class Lane {
  /** The cost of its requests in progress. */
  running = 0;
  /** The moving average of the time that its requests take from their start, in milliseconds. */
  usualMs = 0;
  /** The time that its last request took. */
  lastMs = 0;
  readonly waiting = new FairQueue<Waiter>();
}

interface WorkQueueParts extends Uses<'clock' | 'counters' | 'lag'> {
  readonly responsiveness: Responsiveness;
}

/**
 * The limit of a member that has not been busy lately. A moderate delay does not lower it further: other programs may take the
 * processor too, and then less work would not help. Higher: a burst needs no wait. Lower: fewer expensive requests start at once.
 */
const minLimit = 32;
/** The lowest limit of a member whose delay is far above `starvedFromMs`. */
const starvedLimit = 4;
/**
 * From this limit on, a thread that is busy for more than `busyShare` of the time grows its limit slowly. The work that it starts
 * causes a delay only some rounds later, and by then a quick growth would have started many times too much.
 */
const ampleLimit = 128;
const busyShare = 0.7;
/** Each lane may use this share of the limit even while the others use all of it. */
const reservedShare = 0.25;
/** The factors for the limit after a sample: far below the target delay, near it, and above it. */
const [quickGrowth, slowGrowth, decline] = [1.25, 1.03, 0.9];
/** The share of its timeout that a request may spend waiting. */
const waitShare = 0.5;
/** `isOverloaded` changes only after this long, so a short burst or lull does not change it. */
const overloadAfterMs = 2000;
/** With this delay a member is overloaded even if no request waits here: others send it the work, or it shares its processor. */
const starvedFromMs = 5 * targetDelayMs;
/** Requests that take less would end in time at `minLimit` too. */
const quickRequestMs = 150;

export class WorkQueue implements Service {
  /** The most work that may be in progress, in keys. The request that reaches it may exceed it. */
  limit: number = minLimit;
  /** The cost of all requests in progress. */
  running = 0;
  /** True while processor time has been short for some seconds. */
  isOverloaded = false;
  readonly #parts: WorkQueueParts;
  readonly #lanes = Object.fromEntries(laneNames.map((name) => [name, new Lane()])) as Record<Work['lane'], Lane>;
  readonly #waiters = new Set<Waiter>();
  readonly #crowded = new CrowdedKeys<Waiter>();
  /** The highest value of `running` since the last sample. */
  #peak = 0;
  /** When a sample was last late by `starvedFromMs`, in monotonic milliseconds. */
  #starvedAt = Number.NEGATIVE_INFINITY;
  #isDelayed = false;
  /** The clock's `monotonicMs` and `busyMs` at the last sample. */
  #sampled = { at: 0, busyMs: 0 };
  /** When the present shortage of processor time began, and when it was last seen, in monotonic milliseconds. */
  #shortSince = 0;
  #shortAt = Number.NEGATIVE_INFINITY;
  #wasShort = false;
  /** Guards against recursion: a request may end within the call that starts it. */
  #isStarting = false;

  constructor(parts: WorkQueueParts) {
    this.#parts = parts;
    parts.lag.onSample = (): boolean => this.#adjust();
  }

  /** The number of requests that wait. */
  get waiting(): number {
    return this.#waiters.size;
  }

  /** Like `isOverloaded`, but true from the first moment of the shortage. */
  get lacksProcessor(): boolean {
    return this.#parts.clock.monotonicMs() - this.#shortAt <= overloadAfterMs;
  }

  /** Returns undefined if the request must {@link wait}. */
  enter(work: Work): Slot | undefined {
    const lane = this.#lanes[work.lane];
    return lane.waiting.size === 0 && this.#hasRoom(lane) && !this.#isCrowded(work) ? this.#occupy(work) : undefined;
  }

  /** Counts work that must not wait, because an earlier part of it has run. */
  resume(work: Work): Slot {
    return this.#occupy(work);
  }

  /** Calls `start` or `refuse` once. `refuse` also gets a RequestError that `start` throws. */
  wait(work: Work, terms: WaitTerms): void {
    const { clock, lag } = this.#parts;
    const { flow, timeoutMs, maxWaitMs = Number.POSITIVE_INFINITY } = terms;
    const lane = this.#lanes[work.lane];
    const neededMs = Math.max((1 - waitShare) * timeoutMs, this.#isDelayed ? 2 * lane.usualMs : 0);
    if (neededMs >= timeoutMs || maxWaitMs <= 0) return this.#refuse(terms);
    const now = clock.monotonicMs();
    const waiter = {
      work,
      deadline: now + timeoutMs,
      refuseAt: now + Math.min(timeoutMs - neededMs, maxWaitMs),
      terms,
    };
    this.#waiters.add(waiter);
    lane.waiting.push(waiter, flow);
    lag.hurry();
    this.#startWaiting();
  }

  stop(): void {
    const stopped = new RequestError('NOT_READY', 'this member is stopping');
    for (const waiter of this.#waiters) this.#end(waiter)?.refuse(stopped);
  }

  #hasRoom(lane: Lane): boolean {
    return this.running < this.limit || lane.running < reservedShare * this.limit;
  }

  #isCrowded({ keys }: Work): boolean {
    return keys !== undefined && this.#crowded.isAnyCrowded(keys);
  }

  #occupy({ lane: name, cost, keys }: Work): Slot {
    const { clock } = this.#parts;
    const startedAt = clock.monotonicMs();
    const lane = this.#lanes[name];
    if (keys !== undefined) this.#crowded.enter(keys);
    lane.running += cost;
    this.running += cost;
    this.#peak = Math.max(this.#peak, this.running);
    if (this.running >= minLimit / 2) this.#watchBurst();
    let isHeld = true;
    return () => {
      if (!isHeld) return;
      isHeld = false;
      lane.running -= cost;
      this.running -= cost;
      lane.lastMs = clock.monotonicMs() - startedAt;
      lane.usualMs += (lane.lastMs - lane.usualMs) / 32;
      if (keys !== undefined) this.#crowded.leave(keys);
      if (keys !== undefined || this.#waiters.size > 0) this.#startWaiting();
    };
  }

  /** On a slow processor, one turn of the event loop could start more than can finish in time, before any sample shows the delay. */
  #watchBurst(): void {
    const { lag } = this.#parts;
    lag.hurry();
    if (lag.overdueMs() > starvedFromMs) this.limit = Math.min(this.limit, this.running);
  }

  #startWaiting(): void {
    if (this.#isStarting) return;
    this.#isStarting = true;
    try {
      for (let waiter = this.#next(); waiter !== undefined; waiter = this.#next()) this.#start(waiter);
    } finally {
      this.#isStarting = false;
    }
  }

  /** A change that has waited for a key has had its turn in its lane already. */
  #next(): Waiter | undefined {
    const freed = this.#crowded.next();
    if (freed !== undefined) return freed;
    for (let lane = this.#nextLane(); lane !== undefined; lane = this.#nextLane()) {
      const waiter = lane.waiting.shift();
      const { keys = [] } = waiter.work;
      if (waiter.terms === undefined || !this.#crowded.isAnyCrowded(keys)) return waiter;
      this.#crowded.wait(keys, waiter);
    }
    return undefined;
  }

  /** Returns the waiting lane with the least work in progress, if that lane has room. */
  #nextLane(): Lane | undefined {
    let next: Lane | undefined;
    for (const name of laneNames) {
      const lane = this.#lanes[name];
      if (lane.waiting.size > 0 && (next === undefined || lane.running < next.running)) next = lane;
    }
    return next !== undefined && this.#hasRoom(next) ? next : undefined;
  }

  #start(waiter: Waiter): void {
    const terms = this.#end(waiter);
    if (terms === undefined) return;
    const now = this.#parts.clock.monotonicMs();
    if (now > waiter.refuseAt) return this.#refuse(terms);
    const slot = this.#occupy(waiter.work);
    try {
      terms.start(slot, Math.ceil(waiter.deadline - now));
    } catch (error) {
      slot();
      if (!(error instanceof RequestError)) throw error;
      terms.refuse(error);
    }
  }

  #end(waiter: Waiter): WaitTerms | undefined {
    const { terms } = waiter;
    waiter.terms = undefined;
    this.#waiters.delete(waiter);
    return terms;
  }

  #refuse({ refuse }: WaitTerms): void {
    this.#parts.counters.busyRefusals += 1;
    refuse(overloaded);
  }

  /** Returns true while requests wait. */
  #adjust(): boolean {
    const { clock, lag, responsiveness } = this.#parts;
    const { delayMs } = lag;
    const now = clock.monotonicMs();
    const wanted = Object.values(this.#lanes).filter(({ waiting }) => waiting.size > 0);
    if (lag.lastLateMs >= starvedFromMs) this.#starvedAt = now;
    const before = this.#sampled;
    this.#sampled = { at: now, busyMs: clock.busyMs?.() ?? 0 };
    const isSaturated =
      this.limit >= ampleLimit && this.#sampled.busyMs - before.busyMs > busyShare * (now - before.at);
    // A slow processor is idle now and then, while the work that it has started is at other members.
    const hasTime = delayMs < targetDelayMs / 2 && now - this.#starvedAt > overloadAfterMs && !isSaturated;
    // The delay that lowered the limit this far had another cause, such as a flood of arrivals.
    const isTooLow = this.limit < minLimit && wanted.every(({ lastMs }) => lastMs < quickRequestMs);
    this.#isDelayed = responsiveness.areMostDelayed() || delayMs > targetDelayMs;
    if (this.#isDelayed)
      this.limit = lowered(Math.min(this.limit, Math.max(minLimit, 2 * this.#peak)), lag.peakDelayMs);
    else if (wanted.length > 0) this.limit *= hasTime || isTooLow ? quickGrowth : slowGrowth;
    // A limit that nobody uses was not tested, and the next burst may be of dearer work.
    else this.limit = Math.min(slowGrowth * this.limit, Math.max(minLimit, Math.min(this.limit, 2 * this.#peak)));
    this.#peak = this.running;
    this.#judgeOverload((this.#waiters.size > 0 && this.#isDelayed) || delayMs >= starvedFromMs, now);
    for (const waiter of this.#waiters) {
      if (now > waiter.refuseAt) this.#refuse(this.#end(waiter) as WaitTerms);
    }
    this.#startWaiting();
    return this.#waiters.size > 0;
  }

  #judgeOverload(isShort: boolean, now: number): void {
    // On a starved member even two consecutive samples may be seconds apart.
    if (!(isShort && this.#wasShort) && now - this.#shortAt > overloadAfterMs) this.#shortSince = now;
    this.#wasShort = isShort;
    if (isShort) this.#shortAt = now;
    this.isOverloaded = this.#shortAt - this.#shortSince >= overloadAfterMs;
  }
}

/**
 * A member that is starved takes few samples, and even `minLimit` may be more than it can finish in time. So from
 * `starvedFromMs` on, the limit falls faster and further the longer the delay is.
 */
function lowered(limit: number, delayMs: number): number {
  const share = Math.min(1, starvedFromMs / delayMs);
  return Math.max(starvedLimit, Math.min(limit, share ** 2 * minLimit), Math.min(decline, share) * limit);
}

/** One error serves all refusals, because a stack trace would cost more than the rest of a refusal. */
const overloaded = new RequestError(
  'BUSY',
  'this node has more work than it can do; nothing was done: try again later',
);
