import { getPriority, setPriority } from 'node:os';

/** The nice value is raised by this much, which leaves a thread about a tenth of a core that another thread wants too. */
const NICE_STEPS = 10;
const MAX_NICE = 19;

/**
 * Lowers the priority of the calling worker thread. It does nothing outside Linux, because other systems set a priority for the whole
 * process.
 */
export function lowerThreadPriority(): void {
  if (process.platform !== 'linux') return;
  try {
    setPriority(Math.min(MAX_NICE, getPriority(process.pid) + NICE_STEPS));
  } catch {
    // A sandbox may forbid the call. Jobs work at any priority.
  }
}
