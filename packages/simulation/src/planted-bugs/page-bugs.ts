/** Bugs in the pages of a restore. */
import type { PlantedBug } from '../scenario/planted-bug.ts';
import { withRecords } from './with-records.ts';

export const pageWithoutQuorum: PlantedBug = {
  name: 'page-without-quorum',
  wrong: 'acknowledges a page that only one owner has',
  strategies: (defaults) => ({
    ...defaults,
    writeOperation(plan, ...rest) {
      const isRestored = (plan as { keyspace?: { name: string } }).keyspace?.name.startsWith('restoring.') === true;
      return defaults.writeOperation(isRestored ? { ...plan, needed: 1 } : plan, ...rest);
    },
  }),
};

export const pageLosesRecord: PlantedBug = {
  name: 'page-loses-record',
  wrong: 'stores only the first record of a page from another node',
  memberFrame: (frame) => withRecords(frame, (records) => records.map((record) => records[0] ?? record)),
};
