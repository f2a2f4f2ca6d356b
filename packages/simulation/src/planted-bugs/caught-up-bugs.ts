/** Bugs in a node's judgement of whether it has caught up. */
import { defaultStrategies } from '@kv/cluster-node';
import type { PlantedBug } from '../scenario/planted-bug.ts';

export const caughtUpWhileEmpty: PlantedBug = {
  name: 'caught-up-while-empty',
  wrong: 'says that it has caught up before it has received the replicas of the node that it replaces',
  strategies: (defaults) => ({
    ...defaults,
    caughtUp: (parts) => {
      Object.defineProperty(parts.repairer, 'hasConfirmedTime', { value: true });
      return defaultStrategies.caughtUp(parts);
    },
  }),
};

export const caughtUpForEver: PlantedBug = {
  name: 'caught-up-for-ever',
  wrong: 'stays caught up through a pause or a partition',
  strategies: (defaults) => ({
    ...defaults,
    caughtUp: (parts) => {
      Object.defineProperty(parts.membership.contact, 'isLost', { value: false });
      return defaultStrategies.caughtUp(parts);
    },
  }),
};
