import { systemClock } from '@kv/member-host';

/**
 * Stops the monotonic clock of all nodes in this process until `work` has ended, so that no deadline passes, however
 * busy the machine is. Use it where a test depends on a short limit, such as the 250 ms in which the voters must confirm
 * that a keyspace is unknown. Afterwards the clock jumps to the real time, as after a pause of the process.
 */
export async function withStoppedClock<T>(work: () => Promise<T>): Promise<T> {
  const running = { ...systemClock };
  const stoppedAt = systemClock.monotonicMs();
  systemClock.monotonicMs = () => stoppedAt;
  try {
    return await work();
  } finally {
    Object.assign(systemClock, running);
  }
}
