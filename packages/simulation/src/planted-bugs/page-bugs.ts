/** Bugs in the pages of a restore. */
import { decodeFrame, encodeFrame } from '@kv/wire';
import type { PlantedBug } from '../scenario/planted-bug.ts';

export const pageWithoutQuorum: PlantedBug = {
  name: 'page-without-quorum',
  wrong: 'acknowledges a page that only one owner has',
  strategies: (defaults) => ({
    ...defaults,
    writeOperation: (plan, ...rest) =>
      defaults.writeOperation('isPaged' in plan && plan.isPaged === true ? { ...plan, needed: 1 } : plan, ...rest),
  }),
};

export const pageLosesRecord: PlantedBug = {
  name: 'page-loses-record',
  wrong: 'stores only the first record of a page from another node, and acknowledges all',
  memberFrame(frame) {
    const { header, message: page } = decodeFrame(frame);
    const first = page.type === 'member-page' ? page.parts[0]?.message : undefined;
    if (page.type !== 'member-page' || first?.type !== 'replica-write') return frame;
    return encodeFrame(header, { ...page, parts: page.parts.map((part) => ({ ...part, message: first })) });
  },
};
