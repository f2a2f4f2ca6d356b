/**
 * Gives children in the background a low priority while any other child runs. Afterwards a low priority would only let other programs
 * starve them.
 */
import { writeFileSync } from 'node:fs';
import { getPriority, setPriority } from 'node:os';

/** On Linux, a process with this nice value gets a tenth of the processor time of a normal one. */
const nice = 10;

/** @type {Set<number>} */
const background = new Set();
/** @type {Set<number>} */
const foreground = new Set();

/**
 * @param {number} pid of a child that leads a session of its own; its priority also holds for all that it starts
 * @param {boolean} isBackground
 * @returns {() => void} call it when the child has ended
 */
export function managePriority(pid, isBackground) {
  const children = isBackground ? background : foreground;
  children.add(pid);
  background.forEach(adjust);
  return () => {
    children.delete(pid);
    background.forEach(adjust);
  };
}

/**
 * A system that refuses this only leaves the child at the priority that it has.
 *
 * @param {number} pid
 */
function adjust(pid) {
  if (!background.has(pid)) return;
  const isLow = foreground.size > 0;
  try {
    // Only root could undo this.
    if (isLow) setPriority(pid, Math.max(nice, getPriority(pid)));
    // Linux may divide the processors between sessions first. Then a process's nice value counts only within its session: see sched(7).
    if (process.platform === 'linux') writeFileSync(`/proc/${pid}/autogroup`, String(isLow ? nice : 0));
  } catch (error) {
    // Users other than root may write such a file only once in 100 ms.
    if (/** @type {NodeJS.ErrnoException} */ (error).code === 'EAGAIN') setTimeout(adjust, 100, pid).unref();
  }
}
