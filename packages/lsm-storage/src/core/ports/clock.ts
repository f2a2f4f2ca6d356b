/** The interface through which the engine reads the time and sets timers. */

export interface StorageClock {
  /** Milliseconds since 1970. Deadlines are compared with it. */
  now(): number;
  /** Milliseconds of a clock that is never adjusted, so that it can measure durations. Default: `now`. */
  monotonicMs?(): number;
  /**
   * Resolves after this many milliseconds. The timer must keep the process alive, unless `idle` is true. Idle timers
   * let a process exit with a store left open.
   */
  pause(milliseconds: number, idle?: boolean): Promise<void>;
  /**
   * Resolves once the process has handled the input that is waiting. A server should provide it: a group of the log
   * then stays open for a few turns while writes keep arriving, so that more of them share a sync.
   */
  readonly nextTurn?: (() => Promise<void>) | undefined;
}

export function monotonicMsOf(clock: StorageClock): number {
  return clock.monotonicMs?.() ?? clock.now();
}
