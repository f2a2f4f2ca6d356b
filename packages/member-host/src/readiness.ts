/** A member that has just started is ready when it serves and all members have answered it, or a majority is alive after a timeout. */
import type { NodeStatus, Timers } from '@kv/cluster-node';

const pollMs = 50;
/** After this time a majority is enough, because a member may be down for good. */
const allAliveTimeoutMs = 5000;

/** Calls `run` once, when the member is ready. Returns a function that cancels the wait. */
export function whenReady(status: () => NodeStatus, timers: Timers, run: () => void): () => void {
  let waitedMs = 0;
  let timer = timers.set(0, check);
  function check(): void {
    if (isReady(status(), waitedMs)) {
      run();
      return;
    }
    waitedMs += pollMs;
    timer = timers.set(pollMs, check);
  }
  return () => timer.cancel();
}

export function isReady({ ready, members }: NodeStatus, waitedMs: number): boolean {
  if (!ready) return false;
  const alive = members.filter(({ state }) => state === 'alive');
  if (waitedMs >= allAliveTimeoutMs) return alive.length > members.length / 2;
  return alive.length === members.length && !alive.some(({ indirect }) => indirect);
}
