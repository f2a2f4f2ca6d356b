/** Bugs in what a cluster tells its operator about the writes of a data centre. */
import { defaultStrategies } from '@kv/cluster-node';
import type { PlantedBug } from '../scenario/planted-bug.ts';

export const completeWithoutHints: PlantedBug = {
  name: 'complete-without-hints',
  wrong: 'calls a data centre complete as soon as no hint waits for it, although hints expire',
  strategies: (defaults) => ({
    ...defaults,
    dataCentres: (parts) => {
      const repairer = new Proxy(parts.repairer, {
        get: (real, name) => {
          const value: unknown = name === 'debt' ? () => undefined : Reflect.get(real, name);
          return typeof value === 'function' ? (value.bind(real) as unknown) : value;
        },
      });
      return defaultStrategies.dataCentres(Object.create(parts, { repairer: { value: repairer } }) as typeof parts);
    },
  }),
};

const consent = { acceptDataLoss: true };

export const forgetsLocalWrites: PlantedBug = {
  name: 'forgets-local-writes',
  wrong: 'asks for consent to a loss of data only if a majority of all replicas may be gone',
  opened: (node) => {
    const changeMembers = node.changeMembers.bind(node);
    node.changeMembers = (change, timeoutMs, done) =>
      changeMembers(change, timeoutMs, (result) => {
        const error = result.outcome === 'refused' ? result.error : undefined;
        if (error?.code !== 'DATA_LOSS' || error.message.includes('too few replicas')) return done(result);
        changeMembers({ ...change, ...consent }, timeoutMs, done);
      });
  },
};
