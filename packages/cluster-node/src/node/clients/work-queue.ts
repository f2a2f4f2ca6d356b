/**
 * Limits the work that this member coordinates at once. If all requests began on arrival, each round of each would wait behind all the
 * others, and most would miss their deadline half done. So a request waits here before it starts, or is refused with nothing done.
 * A request that has started never waits here again: steps, releases and the requests of other members bypass this limit.
 *
 * Each kind of work has a lane, so that cheap requests do not wait behind dear ones. Within a lane, tenants take turns.
 */
import { FairQueue, type Flow } from '@kv/lsm-storage/internal';
import { WaitQueue, waitShare } from '@kv/wire/internal';
import type { Uses } from '../../base/basics.ts';
import { RequestError } from '../../base/errors.ts';
import { type Load, loadAt } from '../../base/lag-monitor.ts';
import type { Scheduler } from '../../base/scheduler.ts';
import type { Responsiveness } from '../../cluster/calls/responsiveness.ts';
import type { Service } from '../../cluster/service.ts';
import type { Refused } from '../../coordinator/request/request-driver.ts';
import { ConcurrencyLimit } from './concurrency-limit.ts';
import { CrowdedKeys } from './crowded-keys.ts';
import { OverloadState } from './overload-state.ts';

const laneNames = ['read', 'write', 'scan', 'atomic-read', 'atomic-change', 'read-page', 'write-page', 'bulk'] as const;

export interface Work {
  readonly lane: (typeof laneNames)[number];
  /** The number of keys that the request works on at once. */
  readonly cost: number;
  /** The keys that an atomic change holds. See `CrowdedKeys`. */
  readonly keys?: readonly string[] | undefined;
  /** True for a get, and for a write in an eventual keyspace. */
  readonly isOneRound?: boolean;
  /** True if a backup delays the request. */
  readonly isWrite?: boolean;
  /** True if the request counts against the limit, but never waits. */
  readonly isUrgent?: boolean;
  /**
   * True for the retry of a change that may have begun elsewhere. It overtakes new work, because a refusal leaves its
   * outcome unknown.
   */
  readonly isInDoubt?: boolean;
}

export interface WaitTerms {
  readonly flow: Flow | undefined;
  readonly timeoutMs: number;
  /** The longest wait in the queue. It is set if waiting costs the client less than it costs this node. */
  readonly maxWaitMs?: number | undefined;
  /** Runs the request. It has its {@link Slot} by then. */
  readonly start: (slot: Slot, leftMs: number) => void;
  readonly refuse: Refused;
}

/**
 * Call it when the request has its answer. Further calls do nothing.
 * @param part frees only this much of the cost, when a part of a page has its answer
 */
export type Slot = (part?: number) => void;

interface Waiter {
  readonly work: Work;
  readonly queue: WaitQueue<Waiter>;
  /** This time and the next one are in monotonic milliseconds. */
  readonly deadline: number;
  readonly refuseAt: number;
  /** Undefined once the request is refused. The empty waiter then stays in its lane until its turn. */
  terms: WaitTerms | undefined;
}

class Lane {
  /** The cost of the lane's requests in progress. */
  running = 0;
  /** The moving average of the duration of the lane's requests, from their start, in milliseconds. */
  usualMs = 0;
  /** Decides which request starts next. */
  readonly waiting = new FairQueue<Waiter>();
  /** The waiting requests by the owner of their tenant, so that one owner's backlog does not shed another's requests. */
  readonly queues = new Map<number | undefined, WaitQueue<Waiter>>();

  queueOf(owner: number | undefined): WaitQueue<Waiter> {
    const queue = this.queues.get(owner) ?? new WaitQueue<Waiter>();
    this.queues.set(owner, queue);
    return queue;
  }
}

interface WorkQueueParts extends Uses<'clock' | 'counters' | 'lag'> {
  readonly responsiveness: Responsiveness;
  readonly scheduler: Scheduler;
}

/** Each lane may use this share of the limit, even while the other lanes use the whole limit. */
const reservedShare = 0.25;
/**
 * The limit is this many times higher while all running requests need only one round trip. Such requests are far from
 * their deadlines, and much of their CPU time goes to syncs and socket writes, which concurrent requests share. Higher:
 * quiet clients wait longer.
 */
const oneRoundFactor = 2;
/**
 * A request starts only if its remaining time is this multiple of the usual duration in its lane. Once the lane sheds
 * load, that duration includes the overload. Higher: fewer unknown outcomes. Lower: fewer refusals of requests that
 * would have succeeded.
 */
const timeMargin = 2;
/**
 * The weight of each request in its lane's usual time, as for TCP's round-trip time (RFC 6298). Lower: the average shows a slowdown
 * too late, because few requests end under overload. Higher: a few timeouts make the lane refuse its waiting requests.
 */
const newTimeWeight = 1 / 8;
/** The SDK leaves a silent node after 225 ms or more, so this node has noticed the silence by then. */
const silentAfterMs = 100;
/** After this much silence, clients have left the silent node, and the retries of its changes have ended. */
const goneAfterMs = 30_000;

export class WorkQueue implements Service {
  /** The cost of all requests in progress. */
  running = 0;
  /** The number of requests that wait. */
  waiting = 0;
  readonly #parts: WorkQueueParts;
  readonly #limit = new ConcurrencyLimit();
  readonly #overload = new OverloadState();
  readonly #lanes = Object.fromEntries(laneNames.map((name) => [name, new Lane()])) as Record<Work['lane'], Lane>;
  readonly #crowded = new CrowdedKeys<Waiter>();
  /** The part of `running` that takes only one round. */
  #oneRoundRunning = 0;
  /** The highest value of `running` since the last sample. */
  #peak = 0;
  /** True if a request has ended since the last sample. */
  #hasEndedAny = false;
  /** True if a request was refused since the last sample. */
  #hasRefusedAny = false;
  #load: Load = 'calm';
  /** Guards against recursion: a request may end within the call that starts it. */
  #isStarting = false;

  constructor(parts: WorkQueueParts) {
    this.#parts = parts;
    parts.lag.onSample = (): boolean => this.#adjust();
  }

  /** The most work that may be in progress, in keys. The last admitted request may exceed it. */
  get limit(): number {
    return this.#limit.value;
  }

  /** See {@link OverloadState.isOverloaded}. */
  get isOverloaded(): boolean {
    return this.#overload.isOverloaded;
  }

  /** See {@link OverloadState.isShort}. */
  get lacksProcessor(): boolean {
    return this.#overload.isShort(this.#parts.clock.monotonicMs());
  }

  /**
   * Applies the rule of `WaitQueue` to a request that has not arrived yet. Only a protocol that paces its refusals may
   * ask: clients that repeat a prompt refusal at once would leave no time for other work.
   * @returns true if the caller must refuse the request
   */
  shed({ lane }: Work, owner: number | undefined, timeoutMs: number): boolean {
    const queue = this.#lanes[lane].queues.get(owner);
    // Without a CPU shortage, requests wait only for contended keys, so their waits do not predict that of a new request.
    if (queue === undefined || !this.lacksProcessor) return false;
    const now = this.#parts.clock.monotonicMs();
    const patienceMs = waitShare * timeoutMs;
    if (!queue.isTooLongFor(patienceMs, now)) return false;
    queue.refused(patienceMs, now);
    this.#parts.counters.busyRefusals += 1;
    return true;
  }

  /** Returns undefined if the request must {@link wait}. */
  enter(work: Work): Slot | undefined {
    if (this.#passesOthers(work)) return this.#occupy(work);
    const lane = this.#lanes[work.lane];
    const mayStart = lane.waiting.size === 0 && this.#hasRoom(lane) && !this.#isCrowded(work);
    return mayStart && !this.#shedsChanges(work) ? this.#occupy(work) : undefined;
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
    const queue = lane.queueOf(flow?.[0]);
    const patienceMs = Math.min(waitShare * timeoutMs, timeoutMs - this.#neededMs(work), maxWaitMs);
    if (patienceMs <= 0) return this.#refuse(queue, terms);
    const now = clock.monotonicMs();
    const waiter = { work, queue, deadline: now + timeoutMs, refuseAt: now + patienceMs, terms };
    queue.add(waiter, now);
    this.waiting += 1;
    lane.waiting.push(waiter, flow);
    lag.hurry();
    this.#startWaiting();
  }

  stop(): void {
    const stopped = new RequestError('NOT_READY', 'this node is stopping');
    const queues = Object.values(this.#lanes).flatMap((lane) => [...lane.queues.values()]);
    for (const waiter of queues.flatMap(({ all }) => all)) this.#end(waiter, false)?.refuse(stopped);
  }

  #hasRoom(lane: Lane): boolean {
    const factor = this.#oneRoundRunning === this.running ? oneRoundFactor : 1;
    return this.running < factor * this.limit || lane.running < reservedShare * this.limit;
  }

  /** A request that starts with less time than this would probably end with an unknown outcome. */
  #neededMs(work: Work): number {
    const isShort = this.#load !== 'calm' || this.#shedsChanges(work);
    return isShort ? timeMargin * this.#lanes[work.lane].usualMs : 0;
  }

  /**
   * True while the lane of an atomic change refuses requests for lack of CPU time. Such a node is calm and has room now and then,
   * while its changes are at other nodes. But a change takes several rounds, so it will meet the shortage again. The lane's
   * reserved share is exempt, so that its usual time stays current.
   */
  #shedsChanges({ lane: name, keys }: Work): boolean {
    const { running, queues } = this.#lanes[name];
    if (keys === undefined || running < reservedShare * this.limit || !this.lacksProcessor) return false;
    const now = this.#parts.clock.monotonicMs();
    return [...queues.values()].some((queue) => queue.isShedding(now));
  }

  /** A retry overtakes new work only while some node is silent. Otherwise its first try probably still runs. */
  #passesOthers({ isInDoubt, keys = [] }: Work): boolean {
    if (isInDoubt !== true) return false;
    return this.#parts.responsiveness.hasAnyFallenSilent(silentAfterMs, goneAfterMs) && this.#crowded.takesRetry(keys);
  }

  #isCrowded({ keys }: Work): boolean {
    return keys !== undefined && this.#crowded.isAnyCrowded(keys);
  }

  #occupy({ lane: name, cost, keys, isOneRound }: Work): Slot {
    const { clock, lag, scheduler } = this.#parts;
    const startedAt = clock.monotonicMs();
    const lane = this.#lanes[name];
    if (keys !== undefined) this.#crowded.enter(keys);
    lane.running += cost;
    this.running += cost;
    if (isOneRound === true) this.#oneRoundRunning += cost;
    this.#peak = Math.max(this.#peak, this.running);
    if (this.running >= this.limit / 2) lag.hurry();
    scheduler.requestArrived();
    scheduler.copies.requestStarted(cost, this.#load);
    let held = cost;
    return (part = held) => {
      if (held === 0) return;
      held -= part;
      lane.running -= part;
      this.running -= part;
      if (isOneRound === true) this.#oneRoundRunning -= part;
      this.#hasEndedAny = true;
      if (held === 0) lane.usualMs += newTimeWeight * (clock.monotonicMs() - startedAt - lane.usualMs);
      if (keys !== undefined) this.#crowded.leave(keys);
      if (keys !== undefined || this.waiting > 0) this.#startWaiting();
    };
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

  /** A change that has waited for a key goes first, because it has already waited in its lane. */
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
    const now = this.#parts.clock.monotonicMs();
    const { work } = waiter;
    const leftMs = waiter.deadline - now;
    // The lane may have slowed down since the request arrived.
    if (now > waiter.refuseAt || leftMs < this.#neededMs(work)) return this.#expire(waiter);
    const terms = this.#end(waiter, true);
    if (terms === undefined) return;
    const slot = this.#occupy(work);
    try {
      terms.start(slot, Math.ceil(leftMs));
    } catch (error) {
      slot();
      if (!(error instanceof RequestError)) throw error;
      terms.refuse(error);
    }
  }

  /** Returns undefined if the wait has already ended. */
  #end(waiter: Waiter, starts: boolean): WaitTerms | undefined {
    const { terms } = waiter;
    if (terms === undefined) return undefined;
    waiter.terms = undefined;
    waiter.queue.remove(waiter, starts);
    this.waiting -= 1;
    return terms;
  }

  #expire(waiter: Waiter): void {
    const terms = this.#end(waiter, false);
    if (terms !== undefined) this.#refuse(waiter.queue, terms);
  }

  #refuse(queue: WaitQueue<Waiter>, { timeoutMs, refuse }: WaitTerms): void {
    const { clock, counters } = this.#parts;
    queue.refused(waitShare * timeoutMs, clock.monotonicMs());
    counters.busyRefusals += 1;
    this.#hasRefusedAny = true;
    refuse(overloaded);
  }

  /** Returns true while requests wait. */
  #adjust(): boolean {
    const { clock, lag, responsiveness } = this.#parts;
    const now = clock.monotonicMs();
    const load = responsiveness.sampleLoad();
    this.#load = load;
    this.#limit.adjust(load, this.#peak, loadAt(lag.peakDelayMs), {
      isStalled: this.running > 0 && !this.#hasEndedAny,
      isMostlyAtomic: this.#lanes['atomic-change'].running > this.running / 2,
    });
    this.#peak = this.running;
    this.#hasEndedAny = false;
    const hasExcessWork = this.waiting > 0 || this.#hasRefusedAny;
    this.#hasRefusedAny = false;
    // A node can be starved although no request waits here: others send it the work, or it shares its CPU.
    this.#overload.record(load === 'starved' || (load === 'busy' && hasExcessWork), now);
    for (const { queues } of Object.values(this.#lanes)) {
      for (const [owner, queue] of queues) {
        for (const waiter of queue.all) if (now > waiter.refuseAt) this.#expire(waiter);
        if (queue.size === 0 && !queue.isShedding(now)) queues.delete(owner);
      }
    }
    this.#startWaiting();
    return this.waiting > 0;
  }
}

/** One error serves all refusals, because a stack trace would cost more than the rest of a refusal. */
const overloaded = new RequestError(
  'BUSY',
  'this node has more work than it can do; nothing was done: try again later',
);
