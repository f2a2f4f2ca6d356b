import { getPriority, setPriority } from 'node:os';

/** Ten steps of nice leave a thread about a tenth of a core that another thread wants too. */
const NICE_STEPS = 10;
const MAX_NICE = 19;

/**
 * Puts the calling worker thread below the main thread. It does nothing outside Linux, where a priority belongs to the
 * whole process.
 */
export function lowerThreadPriority(): void {
  if (process.platform !== 'linux') return;
  try {
    setPriority(Math.min(MAX_NICE, getPriority(process.pid) + NICE_STEPS));
  } catch {
    // A sandbox may forbid the call. Jobs work at any priority.
  }
}
