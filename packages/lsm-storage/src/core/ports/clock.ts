/** The port to time. */

export interface StorageClock {
  /** Milliseconds since 1970. Deadlines are compared with it. */
  now(): number;
  /** Milliseconds of a clock that is never set, to measure durations. Default: `now`. */
  monotonicMs?(): number;
  /**
   * Resolves after this many milliseconds. The timer must keep the process alive, unless `idle` is true. Idle timers
   * let a process exit with a store left open.
   */
  pause(milliseconds: number, idle?: boolean): Promise<void>;
}

export function monotonicMsOf(clock: StorageClock): number {
  return clock.monotonicMs?.() ?? clock.now();
}
