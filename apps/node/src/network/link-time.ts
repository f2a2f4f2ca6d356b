/** The clock and the timers of the rules for connections between nodes. The timers keep no process alive. */
import type { LinkTime } from '@kv/cluster-node/internal';
import { systemClock } from '@kv/member-host';

export const linkTime: LinkTime = {
  clock: systemClock,
  timers: {
    set: (delayMs, run) => {
      if (delayMs === 0) {
        const immediate = setImmediate(run);
        return { cancel: () => clearImmediate(immediate) };
      }
      const timeout = setTimeout(run, delayMs).unref();
      return { cancel: () => clearTimeout(timeout) };
    },
  },
};
