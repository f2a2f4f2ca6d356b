/** Bugs that show in keyspaces with siblings. */
import { compareVersions, type SiblingSet, zeroStamp } from '@kv/quorum';
import type { PlantedBug } from '../scenario/planted-bug.ts';

/** A replica keeps the set of siblings with the newer write, and drops the other set. */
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
 * A write replaces the values of its context that the owner holds, but the set does not store the context. A replaced
 * value that arrives later is resurrected.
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
