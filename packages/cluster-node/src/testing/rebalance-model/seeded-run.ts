/** Runs the model from a seed. Equal seeds give equal runs. */
import type { ModelOptions } from './model-cluster.ts';
import { faultsOf } from './run.ts';

/** Returns the faults of the run. @param fixed the options that are not drawn at random */
export function runSeed(seed: number, fixed: Partial<ModelOptions> = {}): readonly string[] {
  const random = seeded(seed);
  const pick = <T>(...items: readonly T[]): T => items[Math.floor(random.next() * items.length)] as T;
  const copies = fixed.copies ?? pick(3, 3, 5);
  return faultsOf({
    copies,
    members: copies + pick(1, 2),
    mode: pick('plain', 'strong'),
    keys: pick(1, 2),
    lossRate: pick(0.02, 0.1, 0.25),
    deaths: pick(true, false),
    resizes: pick(true, false, false),
    ...fixed,
    random,
  });
}

export function seeded(seed: number): { next(): number } {
  let state = Math.imul(seed, 2_654_435_761);
  return {
    next() {
      state = (state + 0x6d2b79f5) | 0;
      let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
      mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
      return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
    },
  };
}
