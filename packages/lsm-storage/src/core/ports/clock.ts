/** The port to time. */

export interface StorageClock {
  /** Milliseconds since 1970, against which deadlines are held. */
  now(): number;
  /** Milliseconds of a clock that is never set, to measure durations. Default: `now`. */
  monotonicMs?(): number;
  /**
   * Resolves after so many milliseconds. Unless `idle`, somebody may be waiting for what comes then, and the process must
   * not end before; with `idle` it may, so that a store that was left open keeps no process alive.
   */
  pause(milliseconds: number, idle?: boolean): Promise<void>;
}

export function monotonicMsOf(clock: StorageClock): number {
  return clock.monotonicMs?.() ?? clock.now();
}
