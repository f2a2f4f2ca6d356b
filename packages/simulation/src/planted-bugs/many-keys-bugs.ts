/** A bug in the pages of calls on many keys. */
import { createClientWith } from '@kv/client-sdk/core';
import type { PlantedBug } from '../scenario/planted-bug.ts';

export const pageLacksOneQuorum: PlantedBug = {
  name: 'page-lacks-one-quorum',
  wrong: 'acknowledges a page although only one owner has its second key',
  // Only the SDK sends pages.
  createClient: createClientWith,
  strategies(defaults) {
    // The writes of a page begin at the same virtual moment.
    let [pageAt, place] = [Number.NaN, 0];
    return {
      ...defaults,
      writeOperation(plan, version, startedAt) {
        if (!('isPaged' in plan && plan.isPaged === true)) return defaults.writeOperation(plan, version, startedAt);
        [pageAt, place] = [startedAt, startedAt === pageAt ? place + 1 : 0];
        return defaults.writeOperation(place === 1 ? { ...plan, needed: 1 } : plan, version, startedAt);
      },
    };
  },
};
