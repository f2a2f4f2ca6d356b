/** Whole runs: real nodes through all faults. */
import { describe, expect, it } from 'vitest';
import { plantedBugs } from './planted-bugs/all-planted-bugs.ts';
import { runSeed } from './run-seed.ts';
import { Simulation } from './scenario/simulation.ts';

/** Seeds within which each planted bug is found; most take five. */
const cap = 500;

/** With small clusters, in which most bugs show at once; those of the seeds before it take three times as long. */
const firstSeed = 6;

/** Where the rarer ones were found last: the search begins there, to be short as long as nothing changes what the seeds do. */
const lastFoundAt: Readonly<Record<string, number>> = {
  'answers-before-taken': 22,
  'answers-what-it-lost': 219,
  'context-not-kept': 77,
  'erases-early': 7,
  'forgets-hints-early': 358,
  'forgets-seals': 19,
  'giver-goes-on': 109,
  'keeps-first-deadline': 41,
  'no-last-look': 7,
  'no-repair-before-answer': 109,
  'old-voters-decide': 17,
  'refusal-is-absent': 12,
  'starts-on-emptied-folder': 13,
  'swallows-disk-full': 17,
  'tree-forgets-replaced': 167,
  'trusts-own-clock': 12,
};

describe('runSeed', () => {
  it('finds no violation in the product', async () => {
    for (let seed = firstSeed; seed < firstSeed + 10; seed += 1) {
      const { violations, counts, virtualMs } = await runSeed({ scenario: 'mixed', seed });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(counts.operations).toBe(300);
      expect(virtualMs).toBeGreaterThan(60_000);
    }
  });

  it('finds no violation while servers join and leave', async () => {
    let ambushes = 0;
    for (const [seed, focus] of [
      [7, undefined],
      [17, 'death'],
      [43, 'damage'],
      [16, 'kills'],
    ] as const) {
      expect(new Simulation({ scenario: 'membership', seed }).focus).toBe(focus);
      const { violations, faults, availability } = await runSeed({ scenario: 'membership', seed });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(faults.wipe.fired > 0).toBe(focus === 'damage');
      expect((availability?.kills ?? 0) > 0).toBe(focus === 'kills');
      ambushes += faults.ambush.fired;
    }
    expect(ambushes).toBeGreaterThan(2);
  });

  it('finds no violation within data centres that are cut off from each other', async () => {
    for (let seed = firstSeed; seed < firstSeed + 4; seed += 1) {
      const { violations, counts, faults } = await runSeed({ scenario: 'centres', seed });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(faults.partition.fired).toBeGreaterThan(0);
      expect(counts.succeeded).toBeGreaterThan(50);
    }
  });

  it('is the same again from the same seed, and not from another', async () => {
    const lines: string[][] = [[], []];
    const [first, again] = [
      await runSeed({ scenario: 'mixed', seed: 17, onTrace: (line) => lines[0]!.push(line) }),
      await runSeed({ scenario: 'mixed', seed: 17, onTrace: (line) => lines[1]!.push(line) }),
    ];
    expect(lines[1]!.find((line, index) => line !== lines[0]![index])).toBeUndefined();
    expect(again).toEqual(first);
    for (const kind of ['deliver', 'disk-sync', 'timer', 'answer', 'crash']) {
      expect(
        lines[0]!.some((line) => line.includes(` ${kind} `)),
        kind,
      ).toBe(true);
    }
    expect((await runSeed({ scenario: 'mixed', seed: 16 })).hash).not.toBe(first.hash);
  });

  it('lets every operation succeed in the calm', async () => {
    for (let seed = firstSeed; seed < firstSeed + 3; seed += 1) {
      const { violations, counts, faults } = await runSeed({ scenario: 'calm', seed });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(counts.succeeded).toBe(300);
      expect(Object.values(faults).every(({ fired }) => fired === 0)).toBe(true);
    }
  });

  it.each(plantedBugs)('finds a node that $wrong', async (bug) => {
    const scenario = bug.within ?? 'mixed';
    const first = lastFoundAt[bug.name] ?? firstSeed;
    for (let seed = first; seed < first + cap; seed += 1) {
      const { violations } = await runSeed({ scenario, seed, bug });
      if (violations.length > 0) return;
    }
    expect.fail(`${bug.name} was not found within ${cap} seeds`);
  });

  it('leaves out the faults that it is told to', async () => {
    const hasCrash = (seed: number): boolean =>
      new Simulation({ scenario: 'mixed', seed }).plan.some(({ kind }) => kind === 'crash');
    const seed = Array.from({ length: 20 }, (_, index) => index).find(hasCrash);
    // An ambush may crash a node, too.
    const { faults } = await runSeed({ scenario: 'mixed', seed: seed!, without: new Set(['crash', 'ambush']) });
    expect(faults.crash.fired + faults['lost-bytes'].fired).toBe(0);
  });
});
