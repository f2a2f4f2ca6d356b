/** Bugs that show in keyspaces with siblings. */
import { compareVersions, type SiblingSet, zeroStamp } from '@kv/quorum';
import type { PlantedBug } from '../scenario/planted-bug.ts';

/** Of two sets of siblings a replica keeps the one with the newer write, as if there were nothing in the other. */
export const mergeDropsSiblings: PlantedBug = {
  name: 'merge-drops-siblings',
  wrong: 'keeps the newer one of two sets of siblings instead of merging them',
  strategies: (defaults) => ({
    ...defaults,
    siblings: { ...defaults.siblings, merge: (a, b) => (compareVersions(newestIn(a), newestIn(b)) >= 0 ? a : b) },
  }),
};

function newestIn({ writes }: SiblingSet<unknown>): { ms: number; counter: number; actor: string } {
  return writes.at(-1)?.id ?? { ...zeroStamp, actor: '' };
}

/** A write replaces every sibling that its owner holds, whether its client had read it or not. */
export const writeReplacesAll: PlantedBug = {
  name: 'write-replaces-all',
  wrong: 'replaces all siblings of a key by a write, also those that the client had not read',
  strategies: (defaults) => ({
    ...defaults,
    siblings: {
      ...defaults.siblings,
      write: (set, write) => defaults.siblings.write(set, { ...write, context: set.context }),
    },
  }),
};

/**
 * A write replaces what its client had read where the owner holds it, but the set does not remember that: what arrives later
 * of it comes back.
 */
export const contextNotKept: PlantedBug = {
  name: 'context-not-kept',
  wrong: 'does not store the context of a write, so the values that it replaced can come back from other replicas',
  strategies: (defaults) => ({
    ...defaults,
    siblings: {
      ...defaults.siblings,
      write: (set, write) => {
        const context = new Map([...write.context].filter(([actor]) => set.context.has(actor)));
        for (const [actor, counter] of context) context.set(actor, Math.min(counter, set.context.get(actor) ?? 0));
        return defaults.siblings.write(set, { ...write, context });
      },
    },
  }),
};
