/**
 * Schedules all background work of a node. It gets the CPU time that requests leave, and a guaranteed share when they
 * leave none. ScyllaDB's scheduling groups do the same.
 *
 * Most of a step's cost lies in callbacks of the disk and the sockets, which cannot be told apart from those of
 * requests. So the scheduler charges background work for all busy time in which one of its steps is in progress. That
 * is an upper bound on any hardware, and waiting for a slow disk or a distant node costs nothing while the CPU is idle.
 */
import type { Clock, Timer, Timers } from './ports.ts';
import type { TimeSlices } from './time-slices.ts';

/**
 * `recovery` restores or moves replicas. `maintenance` gets what `recovery` leaves. Work that requests wait for, such
 * as a handover or the repair of corruption, does not use the scheduler.
 */
export type Priority = 'recovery' | 'maintenance';

/** Steps may be in progress for this share of the busy time. Requests run beside them, and have the rest alone. */
const guaranteedShare = 0.5;
/** The credit for an idle millisecond. With 3, steps do not wait while the thread is idle for a seventh of the time. */
const idleWeight = 3;
/** Unused credit expires above this, so that a burst of steps is short. */
const maxCreditMs = 10;
/** No step waits longer. So maintenance never starves, and one step that hangs does not block the others. */
const maxWaitMs = 1000;
const maxDebtMs = guaranteedShare * maxWaitMs;

/** The credit from which a step may start. Recovery spends the credit before it is full, if it can use it. */
const neededCreditMs: Readonly<Record<Priority, number>> = { recovery: 0, maintenance: maxCreditMs };

interface SchedulerParts {
  readonly clock: Clock;
  readonly slices: TimeSlices;
  readonly timers: Timers;
}

interface Waiter {
  /** In monotonic milliseconds. */
  readonly startBy: number;
  readonly start: () => void;
}

export class Scheduler {
  readonly #parts: SchedulerParts;
  readonly #queues: Readonly<Record<Priority, Waiter[]>> = { recovery: [], maintenance: [] };
  /** The number of steps in progress. */
  #running = 0;
  #creditMs = maxCreditMs;
  #chargedMs = 0;
  /** The clock's `monotonicMs` and `busyMs` up to which the credit is calculated. */
  #accountedAt: number;
  #accountedBusyMs: number;
  #timer: Timer | undefined;

  constructor(parts: SchedulerParts) {
    this.#parts = parts;
    this.#accountedAt = parts.clock.monotonicMs();
    this.#accountedBusyMs = parts.clock.busyMs?.() ?? 0;
  }

  /**
   * Runs a step when its priority allows. The step is in progress until its promise settles, and should not wait for
   * another step. Call it only while the node is ready. The result never settles if the node stops first.
   */
  async run<Result>(priority: Priority, step: () => Result | Promise<Result>): Promise<Result> {
    this.#account();
    if (this.#queues[priority].length === 0 && this.#hasCredit(priority)) this.#running += 1;
    else await this.#wait(priority);
    try {
      return await this.#parts.slices.do(step);
    } finally {
      this.#account();
      this.#running -= 1;
    }
  }

  /** The busy time so far in which a step was in progress, in milliseconds. */
  chargedMs(): number {
    this.#account();
    return this.#chargedMs;
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #hasCredit(priority: Priority): boolean {
    const isOutranked = priority === 'maintenance' && this.#queues.recovery.length > 0;
    return !isOutranked && this.#creditMs >= neededCreditMs[priority];
  }

  #wait(priority: Priority): Promise<void> {
    return new Promise((start) => {
      this.#queues[priority].push({ startBy: this.#accountedAt + maxWaitMs, start });
      this.#setTimer();
    });
  }

  /** Wakes up when an idle thread would have earned the next step. A busy one earns less, and then waits again. */
  #setTimer(): void {
    const { recovery, maintenance } = this.#queues;
    if (this.#timer !== undefined || recovery.length + maintenance.length === 0) return;
    const missingMs = neededCreditMs[recovery.length > 0 ? 'recovery' : 'maintenance'] - this.#creditMs;
    const startBy = Math.min(recovery[0]?.startBy ?? Infinity, maintenance[0]?.startBy ?? Infinity);
    const delayMs = Math.min(missingMs / idleWeight, startBy - this.#accountedAt);
    this.#timer = this.#parts.timers.set(Math.max(1, delayMs), () => {
      this.#timer = undefined;
      this.#account();
      // In this order, maintenance still sees the recovery that is about to start.
      this.#startDue('maintenance');
      this.#startDue('recovery');
      this.#setTimer();
    });
  }

  #startDue(priority: Priority): void {
    const queue = this.#queues[priority];
    const isOverdue = (queue[0]?.startBy ?? Infinity) <= this.#accountedAt;
    if (!isOverdue && !this.#hasCredit(priority)) return;
    this.#running += queue.length;
    for (const { start } of queue.splice(0)) start();
  }

  #account(): void {
    const { clock } = this.#parts;
    const now = clock.monotonicMs();
    const totalBusyMs = clock.busyMs?.() ?? 0;
    const busyMs = totalBusyMs - this.#accountedBusyMs;
    const idleMs = Math.max(0, now - this.#accountedAt - busyMs);
    const earnedMs = guaranteedShare * busyMs + idleWeight * idleMs;
    const spentMs = this.#running > 0 ? busyMs : 0;
    this.#creditMs = Math.max(-maxDebtMs, Math.min(maxCreditMs, this.#creditMs + earnedMs - spentMs));
    this.#chargedMs += spentMs;
    this.#accountedAt = now;
    this.#accountedBusyMs = totalBusyMs;
  }
}
