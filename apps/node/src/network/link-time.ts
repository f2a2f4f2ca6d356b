/** The clock and the timers that the links between nodes use. The timers do not keep the process alive. */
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
