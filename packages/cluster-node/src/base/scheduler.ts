/**
 * Schedules all background work of a node. It gets the CPU time that requests leave, and a guaranteed share when they
 * leave none. ScyllaDB's scheduling groups do the same.
 *
 * Steps start in {@link TimeSlices}. An idle node runs one slice after the other, and a busy node gives a slice a share
 * of each iteration of its event loop. So a step pays only for its own time on the thread. It pays nothing for the
 * requests that run while it waits for the disk or for another node.
 */
import type { Clock, Timer, Timers } from './ports.ts';
import type { TimeSlices } from './time-slices.ts';

/**
 * `recovery` restores or moves replicas. `maintenance` gets what `recovery` leaves. Work that requests wait for, such
 * as a handover or the repair of corruption, does not use the scheduler.
 */
export type Priority = 'recovery' | 'maintenance';

/** Maintenance waits at most this long for recovery, so it never starves. */
const maxWaitMs = 1000;

interface SchedulerParts {
  readonly clock: Clock;
  readonly slices: TimeSlices;
  readonly timers: Timers;
}

export class Scheduler {
  readonly #parts: SchedulerParts;
  /** The steps that are in progress, or wait for a slice. */
  readonly #steps: Record<Priority, number> = { recovery: 0, maintenance: 0 };
  /** The steps of maintenance that wait for recovery. */
  readonly #deferred: (() => void)[] = [];
  #maxWait: Timer | undefined;
  #activeMs = 0;
  /** The clock's `busyMs` up to which `#activeMs` is counted. */
  #countedBusyMs = 0;

  constructor(parts: SchedulerParts) {
    this.#parts = parts;
  }

  /**
   * Runs a step when its priority allows. The step is in progress until its promise settles. Call it only while the
   * node is ready. The result never settles if the node stops first.
   */
  async run<Result>(priority: Priority, step: () => Result | Promise<Result>): Promise<Result> {
    const { slices, timers } = this.#parts;
    if (priority === 'maintenance' && this.#steps.recovery > 0) {
      this.#maxWait ??= timers.set(maxWaitMs, () => this.#resumeDeferred());
      await new Promise<void>((resume) => this.#deferred.push(resume));
    }
    this.#count(priority, 1);
    try {
      return await slices.do(step);
    } finally {
      this.#count(priority, -1);
      // The caller may have a next step, which it submits before any timer runs.
      if (this.#steps.recovery === 0 && this.#deferred.length > 0) timers.set(0, this.#resumeIfRecovered);
    }
  }

  /** The busy time so far in which the node had background work, in milliseconds. It includes concurrent requests. */
  activeMs(): number {
    const hasWork = this.#steps.recovery + this.#steps.maintenance > 0;
    return this.#activeMs + (hasWork ? this.#busyMs() - this.#countedBusyMs : 0);
  }

  stop(): void {
    this.#maxWait?.cancel();
    this.#deferred.length = 0;
  }

  readonly #resumeIfRecovered = (): void => {
    if (this.#steps.recovery === 0) this.#resumeDeferred();
  };

  #resumeDeferred(): void {
    this.#maxWait?.cancel();
    this.#maxWait = undefined;
    for (const resume of this.#deferred.splice(0)) resume();
  }

  #count(priority: Priority, change: 1 | -1): void {
    this.#activeMs = this.activeMs();
    this.#countedBusyMs = this.#busyMs();
    this.#steps[priority] += change;
  }

  #busyMs(): number {
    return this.#parts.clock.busyMs?.() ?? 0;
  }
}
