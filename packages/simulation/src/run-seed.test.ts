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

const isSoak = process.env['KV_SOAK'] !== undefined;

/** `npm test` runs seeds that draw small clusters and little data. `npm run soak` adds these, which take several times as long. */
const inSoak = <T>(...seeds: T[]): T[] => (isSoak ? seeds : []);

/**
 * For each bug, a short seed that is clean without it, and a check that fails with it. A change of the product may shift the run, so that
 * the seed no longer shows the bug. The test then searches from that seed on, and prints the entry to put here.
 */
const knownSeeds: Record<string, readonly [seed: number, check: string]> = {
  'accepts-anything': [135, 'acceptor-memory'],
  'answers-before-taken': [2698, 'replica-memory'],
  'answers-from-stale-read': [56, 'replica-memory'],
  'answers-what-it-lost': [1425, 'replica-memory'],
  'believes-one-acceptor': [135, 'linearizability'],
  'commits-retries': [157, 'counting'],
  'context-not-kept': [1207, 'replaced-for-good'],
  'copies-over-leftovers': [28, 'replica-memory'],
  'counts-ack-twice': [6, 'replica-memory'],
  'counts-hint-twice': [6, 'replica-memory'],
  'counts-refusals': [6, 'replica-memory'],
  'deadline-says-rejected': [38, 'honest-outcomes'],
  'decides-on-stale-read': [9, 'saved-trees'],
  'drops-last-segment': [15, 'node-failed'],
  'drops-results': [16, 'orders-once'],
  'drops-signals': [16, 'jobs-run'],
  'entry-after-record': [135, 'watch-complete'],
  'erases-early': [15, 'replica-memory'],
  'erases-whole-bucket': [28, 'replica-memory'],
  'expires-held-values': [65, 'linearizability'],
  'forgets-aborts': [26, 'whole-changes'],
  'forgets-commits': [135, 'counting'],
  'forgets-departures': [17965, 'watch-complete'],
  'forgets-given-promises': [6, 'acceptor-memory'],
  'forgets-given-watermark': [29, 'watermark-memory'],
  'forgets-hints-early': [6, 'kept-hints'],
  'forgets-operations': [135, 'counting'],
  'forgets-others': [6, 'node-failed'],
  'forgets-promises': [54, 'acceptor-memory'],
  'forgets-removed': [13, 'joins-again'],
  'forgets-seals': [29, 'acceptor-memory'],
  'giver-goes-on': [387, 'given-up'],
  'gives-only-seal': [6, 'acceptor-memory'],
  'halves-forget-losses': [7716, 'losses-inherited'],
  'halves-forget-seals': [1963, 'watermark-memory'],
  'heals-without-room': [6378, 'room-stays'],
  'hints-keep-partition': [557, 'hints-drained'],
  'ignores-bounds': [16, 'stock'],
  'ignores-guards': [16, 'indexes-match'],
  'ignores-stamps': [6, 'clock-hears'],
  'keeps-first-deadline': [724, 'replica-memory'],
  'keeps-given-ranges': [135, 'copies-in-place'],
  'keeps-leftovers': [28, 'copies-in-place'],
  'last-arrival-wins': [6, 'replica-memory'],
  'locks-by-unsure-clock': [898, 'one-holder'],
  'merge-drops-siblings': [135, 'no-lost-sibling'],
  'missed-split-is-move': [557, 'replica-memory'],
  'no-directory-sync': [15, 'node-failed'],
  'no-last-look': [31, 'replica-memory'],
  'no-repair-before-answer': [597, 'monotone-reads'],
  'no-sync-before-ack': [15, 'node-failed'],
  'no-sync-of-runs': [15, 'node-failed'],
  'old-voters-decide': [17, 'one-topology'],
  'one-voter-removes': [1230, 'healthy-stays'],
  'overlooks-deletions': [177, 'absent-since'],
  'overwrites-entries': [16, 'unique-values'],
  'positions-after-listing': [137, 'watch-complete'],
  'purges-by-age': [678, 'convergence'],
  'purges-promises': [29, 'acceptor-memory'],
  'reads-beside-intents': [135, 'whole-changes'],
  'reads-one-replica': [6, 'monotone-reads'],
  'refusal-is-absent': [77, 'read-after-write'],
  'removes-at-once': [7, 'healthy-stays'],
  'removes-many': [7695, 'one-at-a-time'],
  'removes-needed-owner': [160, 'majority-stays'],
  'removes-rack': [108, 'rack-stays'],
  'renumbers-no-cursor': [4221, 'whole-scans'],
  'repairs-backwards': [26, 'repaired-unread'],
  'restarts-without-whole': [3434, 'acceptor-memory'],
  'serves-earlier-names': [24, 'present-names'],
  'serves-old-partitions': [26, 'present-partitions'],
  'skips-purged-deletions': [707, 'watch-complete'],
  'skips-trimmed-entries': [121, 'watch-complete'],
  'starts-on-emptied-folder': [31, 'node-failed'],
  'swallows-disk-full': [69, 'node-failed'],
  'tree-forgets-replaced': [24, 'saved-trees'],
  'trusts-own-clock': [16, 'time-to-live'],
  'watch-reads-one-owner': [31, 'watch-order'],
  'watch-reuses-read': [16, 'watch-complete'],
  'watch-tells-accepted': [6, 'watch-order'],
  'watchers-read-apart': [135, 'watch-shared'],
  'write-replaces-all': [135, 'no-lost-sibling'],
  'writes-over-intents': [159, 'counting'],
};

/** One bug of each scenario shows that its checkers work. CI and the soak search for all of them. */
const oneOfEachScenario = [
  'context-not-kept',
  'counts-ack-twice',
  'forgets-given-watermark',
  'forgets-operations',
  'heals-without-room',
  'ignores-bounds',
  'no-sync-before-ack',
  'serves-earlier-names',
  'watch-reads-one-owner',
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
 * @param asFor a bug whose settings the run gets: it then has no watchers, no bank and no splits unless that bug needs them
 */
function runClean(scenario: ScenarioName, seed: number, asFor?: PlantedBug): Promise<SeedResult> {
  const needs = { ...(asFor?.within && { within: asFor.within }), needsSplits: asFor?.needsSplits === true };
  const bug = asFor && { name: 'none', wrong: 'does nothing wrong', ...needs };
  const name = `${scenario} ${seed} ${bug?.name} ${needs.needsSplits}`;
  const result = cleanRuns.get(name) ?? runSeed({ scenario, seed, bug });
  cleanRuns.set(name, result);
  return result;
}

describe('runSeed', () => {
  it('finds no violation in the product', async () => {
    for (const seed of [387, ...inSoak(6, 7, 16, 81)]) {
      const { violations, counts, virtualMs } = await runClean('mixed', seed);
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(counts.operations).toBe(300);
      expect(virtualMs).toBeGreaterThan(60_000);
    }
  });

  it('finds no violation while servers join and leave', { tags: 'thorough' }, async () => {
    let ambushes = 0;
    for (const [seed, focus] of [
      [676, undefined],
      [387, 'death'],
      [445, 'damage'],
      [491, 'kills'],
      ...inSoak<[number, Focus | undefined]>([7, undefined], [17, 'death'], [43, 'damage'], [16, 'kills']),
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

  it('finds no violation within data centres that are cut off from each other', { tags: 'thorough' }, async () => {
    for (const seed of [6, ...inSoak(7)]) {
      const { violations, counts, faults } = await runSeed({ scenario: 'centres', seed });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(faults.partition.fired).toBeGreaterThan(0);
      expect(counts.succeeded).toBeGreaterThan(50);
    }
  });

  it('finds no violation in a shop on collections', { tags: 'thorough' }, async () => {
    const { violations, counts } = await runClean('collections', 16);
    expect(violations).toEqual([]);
    expect(counts.succeededDuringFaults).toBeGreaterThan(10);
  });

  it('repeats a run for the same seed, and differs for another', async () => {
    // This seed has watchers, a bank and renames.
    const lines: string[][] = [[], []];
    const [first, again] = [
      await runSeed({ scenario: 'mixed', seed: 135, onTrace: (line) => lines[0]!.push(line) }),
      await runSeed({ scenario: 'mixed', seed: 135, onTrace: (line) => lines[1]!.push(line) }),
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
    expect((await runClean('mixed', 387)).hash).not.toBe(first.hash);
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

  it('knows a seed for each planted bug', () => {
    expect(Object.keys(knownSeeds).sort()).toEqual(plantedBugs.map(({ name }) => name));
  });

  it.each(searchedBugs)('finds a node that $wrong', async (bug) => {
    const scenario = bug.within ?? 'eventual';
    const [known, check] = knownSeeds[bug.name]!;
    const failedChecks = async (seed: number) =>
      (await runSeed({ scenario, seed, bug, stopsEarly: true })).violations.map((violation) => violation.check);
    const expectClean = async (seed: number) =>
      expect((await runClean(scenario, seed, bug)).violations, `seed ${seed} without the bug`).toEqual([]);
    if ((await failedChecks(known)).includes(check)) return isSoak ? expectClean(known) : undefined;

    // Only large clusters have locks. Those with three nodes are the quickest.
    const isSmall = ({ options: { cluster } }: Pick<Simulation, 'options'>): boolean =>
      scenario === 'unattended' ||
      (scenario === 'mixed' && cluster.nodes === 3) ||
      (cluster.nodes <= 4 && cluster.partitions <= 16);
    let runs = 0;
    for (const seed of promisingSeeds(bug.name, scenario, known, isSmall)) {
      const [found] = await failedChecks(seed);
      if (found !== undefined) {
        await expectClean(seed);
        process.stderr.write(`knownSeeds is out of date: '${bug.name}': [${seed}, '${found}'],\n`);
        return;
      }
      runs += 1;
      if (runs === maxRuns) break;
    }
    expect.fail(`${bug.name} was not found in ${runs} runs`);
  });

  it('stops a run at its first violation if it is told to', async () => {
    const bug = plantedBugs.find(({ name }) => name === 'last-arrival-wins');
    const { violations, virtualMs } = await runSeed({ scenario: 'eventual', seed: 6, bug, stopsEarly: true });
    expect(violations[0]?.check).toBe('replica-memory');
    expect(virtualMs).toBeLessThan(20_000);
  });

  it('leaves out the faults that it is told to', async () => {
    const seed = 387;
    expect((await runClean('mixed', seed)).faults.crash.fired).toBeGreaterThan(0);
    // An ambush may crash a node, too.
    const { faults } = await runSeed({ scenario: 'mixed', seed, without: new Set(['crash', 'ambush']) });
    expect(faults.crash.fired + faults['lost-bytes'].fired).toBe(0);
  });
});
