/** Bugs in the scheduler of background work. Each breaks one of its rules. */
import { defaultStrategies } from '@kv/cluster-node';
import type { PlantedBug } from '../scenario/planted-bug.ts';

type SchedulerParts = Parameters<typeof defaultStrategies.scheduler>[0];

/** @param gateOf returns the function that each step awaits in place of the scheduler's rules */
function withGate(gateOf: (parts: SchedulerParts) => () => Promise<void>): NonNullable<PlantedBug['strategies']> {
  return (defaults) => ({
    ...defaults,
    scheduler: (parts) => {
      const scheduler = defaultStrategies.scheduler(parts);
      const gate = gateOf(parts);
      scheduler.run = (_, step) => gate().then(step);
      return scheduler;
    },
  });
}

function sleep({ timers }: SchedulerParts, ms: number): Promise<void> {
  return new Promise((resume) => void timers.set(ms, resume));
}

export const backgroundGoesFirst: PlantedBug = {
  name: 'background-goes-first',
  wrong: 'lets requests trickle while it has background work',
  strategies: (defaults) => {
    let stepAt = Number.NEGATIVE_INFINITY;
    const gated = withGate(
      ({ clock }) =>
        async () =>
          void (stepAt = clock.monotonicMs()),
    );
    return {
      ...gated(defaults),
      workQueue: (parts) => {
        const queue = defaultStrategies.workQueue(parts);
        const limit = (): number => (parts.clock.monotonicMs() - stepAt < 1000 ? 1 : 32);
        return Object.defineProperty(queue, 'limit', { get: limit, set: () => undefined });
      },
    };
  },
};

export const backgroundNeverYields: PlantedBug = {
  name: 'background-never-yields',
  wrong: 'starts every step of background work at once, however busy it is',
  strategies: withGate(() => () => Promise.resolve()),
};

export const backgroundNeedsIdleCpu: PlantedBug = {
  name: 'background-needs-idle-cpu',
  wrong: 'guarantees background work no share of a busy CPU',
  strategies: withGate((parts) => async () => {
    const sampleMs = 200;
    const busyMs = (): number => parts.clock.busyMs?.() ?? 0;
    for (let before = -Infinity; busyMs() - before > sampleMs / 2; await sleep(parts, sampleMs)) before = busyMs();
  }),
};

export const backgroundHasFixedRate: PlantedBug = {
  name: 'background-has-fixed-rate',
  wrong: 'starts two steps of background work a second, even while its CPU is idle',
  strategies: withGate((parts) => {
    let last = Promise.resolve();
    return () => (last = last.then(() => sleep(parts, 500)));
  }),
};
