/** Lowers the priority of a child process, and of all that it starts. */
import { writeFileSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';

/** On Linux, a process with this nice value gets a tenth of the processor time of a normal one. */
const nice = 10;

/**
 * A system that refuses this only runs the child at its usual priority.
 *
 * @param {number} pid of a child that leads a session of its own
 */
export function lowerPriority(pid) {
  try {
    setPriority(pid, Math.max(nice, getPriority(pid)));
    // Linux may divide the processors between sessions first. Then a process's nice value counts only within its session: see sched(7).
    if (process.platform === 'linux') writeFileSync(`/proc/${pid}/autogroup`, String(nice));
  } catch (error) {
    // Users other than root may write such a file only once in 100 ms.
    if (/** @type {NodeJS.ErrnoException} */ (error).code === 'EAGAIN') setTimeout(lowerPriority, 100, pid).unref();
  }
}
