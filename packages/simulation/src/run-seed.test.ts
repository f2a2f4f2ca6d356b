/** Whole runs: real nodes through all faults. */
import { describe, expect, it } from 'vitest';
import { bundleSimulator } from './cli/testing/bundle.ts';
import { promisingSeeds } from './planted-bugs/promising-seeds.ts';
import type { SeedResult } from './run-seed.ts';
import type { Focus } from './scenario/focus.ts';
import type { PlantedBug } from './scenario/planted-bug.ts';
import type { ScenarioName } from './scenario/scenarios.ts';
import { Simulation } from './scenario/simulation.ts';

const { plantedBugs, runSeed } = (await bundleSimulator()).library;

/** Runs within which each planted bug must be found; most take a few. */
const maxRuns = 150;

/** With small clusters; those of the seeds before it take three times as long. */
const firstSeed = 6;

/** `npm test` runs seeds that draw small clusters and little data. `npm run soak` adds these, which take several times as long. */
const inSoak = <T>(...seeds: T[]): T[] => (process.env['KV_SOAK'] === undefined ? [] : seeds);

/** The seed that last showed a bug, where earlier seeds did not. It only saves time: if it stops showing the bug, the search goes on. */
const knownSeeds: Record<string, number> = {
  'answers-from-stale-read': 56,
  'commits-retries': 26,
  'context-not-kept': 1207,
  'deadline-says-rejected': 38,
  'decides-on-stale-read': 9,
  'erases-early': 9,
  'expires-held-values': 38,
  'forgets-departures': 4991,
  'forgets-given-watermark': 9,
  'forgets-promises': 52,
  'forgets-seals': 29,
  'forgets-removed': 13,
  'heals-without-room': 6378,
  'keeps-first-deadline': 634,
  'merge-drops-siblings': 9,
  'no-last-look': 16,
  'no-repair-before-answer': 597,
  'old-voters-decide': 15,
  'purges-by-age': 678,
  'reads-beside-intents': 9,
  'refusal-is-absent': 77,
  'removes-needed-owner': 160,
  'removes-rack': 108,
  'repairs-backwards': 26,
  'skips-purged-deletions': 707,
  'skips-trimmed-entries': 121,
  'swallows-disk-full': 69,
  'trusts-own-clock': 16,
  'watch-reads-one-owner': 17,
  'watch-reuses-read': 16,
  'writes-over-intents': 17,
};

/** One bug of each scenario shows that its checkers work. CI and the soak search for all of them. */
const oneOfEachScenario = [
  'context-not-kept',
  'counts-hint-twice',
  'forgets-given-watermark',
  'forgets-operations',
  'forgets-removed',
  'no-sync-before-ack',
  'watch-reuses-read',
  'watchers-read-apart',
  'writes-over-intents',
];
const searchedBugs = plantedBugs.filter(
  ({ name }) => process.env['KV_THOROUGH'] !== undefined || oneOfEachScenario.includes(name),
);

const cleanRuns = new Map<string, Promise<SeedResult>>();

/**
 * Runs a seed without a bug, once for all tests.
 *
 * @param asFor a bug whose settings the run gets: it then has no watchers and no bank unless that bug needs them
 */
function runClean(scenario: ScenarioName, seed: number, asFor?: PlantedBug): Promise<SeedResult> {
  const bug = asFor && { name: 'none', wrong: 'does nothing wrong', ...(asFor.within && { within: asFor.within }) };
  const name = `${scenario} ${seed} ${bug?.name}`;
  const result = cleanRuns.get(name) ?? runSeed({ scenario, seed, bug });
  cleanRuns.set(name, result);
  return result;
}

describe('runSeed', () => {
  it('finds no violation in the product', async () => {
    for (const seed of [16, 81, ...inSoak(6, 7)]) {
      const { violations, counts, virtualMs } = await runClean('mixed', seed);
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(counts.operations).toBe(300);
      expect(virtualMs).toBeGreaterThan(60_000);
    }
  });

  it('finds no violation while servers join and leave', async () => {
    let ambushes = 0;
    for (const [seed, focus] of [
      [676, undefined],
      [17, 'death'],
      [445, 'damage'],
      [491, 'kills'],
      ...inSoak<[number, Focus | undefined]>([7, undefined], [43, 'damage'], [16, 'kills']),
    ] as const) {
      expect(new Simulation({ scenario: 'membership', seed }).focus).toBe(focus);
      const { violations, faults, availability } = await runClean('membership', seed);
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(faults.wipe.fired > 0).toBe(focus === 'damage');
      expect((availability?.kills ?? 0) > 0).toBe(focus === 'kills');
      ambushes += faults.ambush.fired;
    }
    expect(ambushes).toBeGreaterThan(2);
  });

  it('sets a folder back wherever that is planned, also while servers join and leave', async () => {
    for (const seed of [676, ...inSoak(6, 69)]) {
      expect(new Simulation({ scenario: 'membership', seed }).plan.map(({ kind }) => kind)).toContain('set-back');
      const { violations, faults } = await runClean('membership', seed);
      expect([seed, violations, faults['set-back'].fired]).toEqual([seed, [], 1]);
    }
  });

  it('finds no violation within data centres that are cut off from each other', async () => {
    for (const seed of [6, ...inSoak(7)]) {
      const { violations, counts, faults } = await runSeed({ scenario: 'centres', seed });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(faults.partition.fired).toBeGreaterThan(0);
      expect(counts.succeeded).toBeGreaterThan(50);
    }
  });

  it('repeats a run for the same seed, and differs for another', async () => {
    const lines: string[][] = [[], []];
    const [first, again] = [
      await runSeed({ scenario: 'mixed', seed: 17, onTrace: (line) => lines[0]!.push(line) }),
      await runSeed({ scenario: 'mixed', seed: 17, onTrace: (line) => lines[1]!.push(line) }),
    ];
    expect(lines[1]!.find((line, index) => line !== lines[0]![index])).toBeUndefined();
    expect(again).toEqual(first);
    expect(first.violations).toEqual([]);
    for (const kind of ['deliver', 'disk-sync', 'timer', 'answer', 'crash']) {
      expect(
        lines[0]!.some((line) => line.includes(` ${kind} `)),
        kind,
      ).toBe(true);
    }
    expect((await runClean('mixed', 16)).hash).not.toBe(first.hash);
  });

  it('lets every operation succeed without faults', async () => {
    for (const seed of [29, ...inSoak(6, 7, 8)]) {
      const { violations, counts, faults } = await runSeed({ scenario: 'calm', seed });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(counts.succeeded).toBe(300);
      expect(Object.values(faults).every(({ fired }) => fired === 0)).toBe(true);
    }
  });

  it('searches for a planted bug in each scenario that has some', () => {
    const scenariosOf = (bugs: readonly PlantedBug[]) => new Set(bugs.map(({ within }) => within));
    expect(scenariosOf(searchedBugs)).toEqual(scenariosOf(plantedBugs));
  });

  it.each(searchedBugs)('finds a node that $wrong', async (bug) => {
    const scenario = bug.within ?? 'eventual';
    const isSmall = ({ options: { cluster } }: Pick<Simulation, 'options'>): boolean =>
      scenario === 'unattended' || (cluster.nodes <= 4 && cluster.partitions <= 16);
    let runs = 0;
    for (const seed of promisingSeeds(bug.name, scenario, knownSeeds[bug.name] ?? firstSeed, isSmall)) {
      if ((await runSeed({ scenario, seed, bug })).violations.length > 0) {
        expect((await runClean(scenario, seed, bug)).violations, `seed ${seed} without the bug`).toEqual([]);
        return;
      }
      runs += 1;
      if (runs === maxRuns) break;
    }
    expect.fail(`${bug.name} was not found in ${runs} runs`);
  });

  it('leaves out the faults that it is told to', async () => {
    const seed = 16;
    expect((await runClean('mixed', seed)).faults.crash.fired).toBeGreaterThan(0);
    // An ambush may crash a node, too.
    const { faults } = await runSeed({ scenario: 'mixed', seed, without: new Set(['crash', 'ambush']) });
    expect(faults.crash.fired + faults['lost-bytes'].fired).toBe(0);
  });
});
