/** Bugs in the pages of a restore. */
import { decodeFrame, encodeFrame } from '@kv/wire';
import type { PlantedBug } from '../scenario/planted-bug.ts';

export const pageWithoutQuorum: PlantedBug = {
  name: 'page-without-quorum',
  wrong: 'acknowledges a page that only one owner has',
  strategies: (defaults) => ({
    ...defaults,
    // This identifies the pages of a restore: they are the only writes without a coordinator that keeps hints.
    writeOperation: (plan, ...rest) =>
      defaults.writeOperation(plan.coordinator === undefined ? { ...plan, needed: 1 } : plan, ...rest),
  }),
};

export const pageLosesRecord: PlantedBug = {
  name: 'page-loses-record',
  wrong: 'stores only the first record of a page from another node',
  memberFrame(frame) {
    const { header, message } = decodeFrame(frame);
    if (message.type !== 'replica-page') return frame;
    return encodeFrame(header, { ...message, records: message.records.slice(0, 1) });
  },
};
