/** Tests whole runs, in which real nodes meet all kinds of faults. */
import { describe, expect, it } from 'vitest';
import { findSeed, readKnownSeeds, type RunBug, showsBug } from './cli/known-seeds.ts';
import { bundleSimulator } from './cli/testing/bundle.ts';
import type { SeedResult } from './run-seed.ts';
import type { Focus } from './scenario/focus.ts';
import { harmless, type PlantedBug, scenarioOf } from './scenario/planted-bug.ts';
import type { ScenarioName } from './scenario/scenarios.ts';
import { Simulation } from './scenario/simulation.ts';

const { plantedBugs, runSeed } = (await bundleSimulator()).library;

const isSoak = process.env['KV_SOAK'] !== undefined;

/**
 * `npm test` runs only seeds with small clusters and little data. `npm run soak` adds the seeds given here, which take much longer.
 */
const inSoak = <T>(...seeds: T[]): T[] => (isSoak ? seeds : []);

const knownSeeds = readKnownSeeds();

/** CI searches for these bugs, at least one in each scenario. The soak searches for all, and so does a renewal of the seeds. */
const bugsOfCi = [
  'admits-everything',
  'always-hedges',
  'any-frame-proves-link',
  'background-goes-first',
  'background-never-yields',
  'caught-up-for-ever',
  'caught-up-while-empty',
  'complete-without-hints',
  'context-not-kept',
  'counts-ack-twice',
  'counts-first-replica',
  'erasure-compares-nothing',
  'forgets-given-watermark',
  'forgets-local-writes',
  'forgets-operations',
  'forgets-replaced',
  'heals-without-room',
  'ignores-bounds',
  'keeps-links-to-itself',
  'lost-connection-is-harmless',
  'no-sync-before-ack',
  'page-lacks-one-quorum',
  'page-without-quorum',
  'passes-send-queue',
  'remembers-departed',
  'restamps-retries',
  'serves-earlier-names',
  'trusts-late-reading',
  'waits-for-slow-replica',
  'watch-reads-one-owner',
  'watchers-read-apart',
  'writes-over-intents',
];
const searchedBugs = plantedBugs.filter(({ name }) => isSoak || bugsOfCi.includes(name));

const cleanRuns = new Map<string, Promise<SeedResult>>();

/**
 * Runs a seed without a bug, once for all tests.
 * @param asFor the run uses this bug's settings: no watchers, no bank, no splits and no SDK clients, unless the bug needs them
 */
function runClean(scenario: ScenarioName, seed: number, asFor?: PlantedBug): Promise<SeedResult> {
  const bug = asFor && harmless(asFor);
  const name = `${scenario} ${seed} ${bug?.name} ${bug?.needsSplits} ${bug?.needsOneCopy} ${bug?.needsLostNodes} ${bug?.needsFeedFromNow} ${bug?.createClient?.name}`;
  return cleanRuns.getOrInsertComputed(name, () => runSeed({ scenario, seed, bug }));
}

describe('runSeed', () => {
  it('finds no violation in the product', async () => {
    for (const seed of [387, ...inSoak(6, 7, 16, 81)]) {
      const { violations, counts, virtualMs } = await runClean('mixed', seed);
      expect(violations, `seed ${seed}`).toEqual([]);
      // The bursts of the SDK clients come on top of the 300 planned operations.
      expect(counts.operations).toBeGreaterThan(300);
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

  it("finds that sibling contexts are still trimmed after a node's replacement has put writes at risk", {
    tags: 'thorough',
  }, async () => {
    expect((await runClean('membership', 880_005)).violations).toEqual([]);
  });

  it('restores an old copy of a data directory whenever that is planned, also while servers join and leave', {
    tags: 'thorough',
  }, async () => {
    for (const seed of [676, ...inSoak(6, 69)]) {
      expect(new Simulation({ scenario: 'membership', seed }).plan.map(({ kind }) => kind)).toContain('set-back');
      const { violations, faults } = await runClean('membership', seed);
      expect([seed, violations, faults['set-back'].fired]).toEqual([seed, [], 1]);
    }
  });

  it('finds no violation within data centres that are cut off from each other', { tags: 'thorough' }, async () => {
    for (const seed of [6, ...inSoak(9)]) {
      const { violations, counts, faults } = await runSeed({ scenario: 'centres', seed });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(faults.partition.fired).toBeGreaterThan(0);
      expect(counts.succeeded).toBeGreaterThan(50);
    }
  });

  it.each([8, 26, ...inSoak(1, 4, 10, 17, 140, 7018, 7025)])(
    'finds no violation while data centres fail, and one is lost and rebuilt, seed %i',
    { tags: 'thorough' },
    async (seed) => {
      const { violations, faults } = await runClean('centres', seed);
      expect(violations).toEqual([]);
      expect(faults.death.fired).toBeGreaterThan(0);
    },
  );

  it('finds no violation in a shop that is built on collections', { tags: 'thorough' }, async () => {
    const { violations, counts } = await runClean('collections', 16);
    expect(violations).toEqual([]);
    expect(counts.succeededDuringFaults).toBeGreaterThan(10);
  });

  it('finds no violation on slow processors', { tags: 'thorough' }, async () => {
    for (const seed of [9004, 9006]) {
      const { violations, counts } = await runSeed({ scenario: 'mixed', seed, slowdown: 10 });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(counts.succeededDuringFaults).toBeGreaterThan(50);
    }
  });

  it.for([
    { seed: 5, grows: false },
    { seed: 9, grows: true },
  ])('finds no violation in a bank with one replica, seed $seed', { tags: 'thorough' }, async ({ seed, grows }) => {
    const { violations, options, faults } = await runClean('atomic', seed);
    expect(violations).toEqual([]);
    expect(options.keyspaces).toMatchObject([{ replicas: 1 }]);
    expect(options.cluster.oneCopy?.growsAfterShare !== undefined).toBe(grows);
    expect(faults.crash.fired).toBeGreaterThan(0);
  });

  it.for([
    { seed: 7, fault: 'death' },
    { seed: 91, fault: 'partition' },
  ] as const)('finds no violation while a cluster heals a $fault', { tags: 'thorough' }, async ({ seed, fault }) => {
    const { violations, faults } = await runClean('unattended', seed);
    expect(violations).toEqual([]);
    expect(faults[fault].fired).toBeGreaterThan(0);
  });

  it.for([
    { seed: 8, cause: 'burst' },
    { seed: 12, cause: 'slow-processor' },
    { seed: 79, cause: 'pause' },
    { seed: 71, cause: 'partition' },
    { seed: 1, cause: 'distance' },
    { seed: 743_105, cause: 'slow-processor' },
    { seed: 824_266, cause: 'slow-processor' },
    { seed: 838_019, cause: 'slow-processor' },
    ...inSoak({ seed: 743_065, cause: 'partition' }),
    ...inSoak({ seed: 907_301, cause: 'partition' }),
    ...inSoak({ seed: 63, cause: 'slow-processor' }),
    ...inSoak({ seed: 610_003, cause: 'slow-processor' }),
    ...inSoak({ seed: 742_040, cause: 'slow-processor' }),
    ...inSoak({ seed: 742_043, cause: 'slow-processor' }),
    ...inSoak({ seed: 801_001, cause: 'slow-processor' }),
    ...inSoak({ seed: 830_017, cause: 'slow-processor' }),
    ...inSoak({ seed: 835_006, cause: 'slow-processor' }),
    ...inSoak({ seed: 922_253, cause: 'slow-processor' }),
    ...inSoak({ seed: 926_578, cause: 'slow-processor' }),
  ])('finds no violation under overload by $cause, seed $seed', { tags: 'thorough' }, async ({ seed, cause }) => {
    const { violations, load } = await runClean('overload', seed);
    expect([load?.cause.kind, violations]).toEqual([cause, []]);
  });

  it.each([
    { seed: 4, backlog: 'join' },
    { seed: 12, backlog: 'hints' },
    { seed: 8, backlog: 'repair' },
  ])('finds no violation in a recovery by $backlog, seed $seed', { tags: 'thorough' }, async ({ seed, backlog }) => {
    expect(await runClean('recovery', seed)).toMatchObject({ load: { backlog }, violations: [] });
  });

  it.each([
    { seed: 20, cause: 'slow-disk' },
    { seed: 23, cause: 'pauses' },
    ...inSoak({ seed: 1_056_537_149, cause: 'freeze' }),
    ...inSoak({ seed: 1_568_380_785, cause: 'slow-link' }),
    ...inSoak({ seed: 1_568_380_735, cause: 'pauses' }),
  ])(
    'callers barely notice one node with the fault $cause, seed $seed',
    { tags: 'thorough' },
    async ({ seed, cause }) => {
      const { violations, load } = await runClean('latency', seed);
      expect([load?.cause.kind, violations]).toEqual([cause, []]);
    },
  );

  it.each([1, ...inSoak(2, 3, 4)])(
    'keeps every key available during maintenance, seed %i',
    { tags: 'thorough' },
    async (seed) => {
      expect((await runClean('maintenance', seed)).violations).toEqual([]);
    },
  );

  it.each([1, ...inSoak(2, 3, 4)])('leaves no erased value on a disk, seed %i', { tags: 'thorough' }, async (seed) => {
    expect((await runClean('erasure', seed)).violations).toEqual([]);
  });

  it.each([1, 2, ...inSoak(3, 4)])(
    'lets the later write of a new client win, seed %i',
    { tags: 'thorough' },
    async (seed) => {
      expect((await runClean('timestamps', seed)).violations).toEqual([]);
    },
  );

  it.each([1, ...inSoak(2, 3, 4)])('loses no page of a restore, seed %i', { tags: 'thorough' }, async (seed) => {
    expect((await runClean('restore', seed)).violations).toEqual([]);
  });

  it.each([1, ...inSoak(2, 3, 4)])(
    'the autoscaler grows a cluster during a move, and cancels a leave, seed %i',
    { tags: 'thorough' },
    async (seed) => {
      expect((await runClean('scaling', seed)).violations).toEqual([]);
    },
  );

  it.each([17, ...inSoak(9008, 9014)])(
    'nodes replace dead connections, and report broken links, seed %i',
    { tags: 'thorough' },
    async (seed) => {
      expect((await runClean('links', seed)).violations).toEqual([]);
    },
  );

  it('finds no unbounded growth while 200 servers join and leave', { tags: 'thorough' }, async () => {
    const { violations, faults } = await runClean('years', 1);
    expect(violations).toEqual([]);
    expect([faults.crash.fired, faults.death.fired, faults.outage.fired]).toEqual([20, 10, 10]);
  });

  it('keeps keys available with a memtable that is smaller than a value', { tags: 'soak' }, async () => {
    expect((await runClean('membership', 720_108)).violations).toEqual([]);
  });

  it('gives the same run for the same seed, and a different run for another', { tags: 'thorough' }, async () => {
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

  it('has no failed operation in a run without faults', { tags: 'thorough' }, async () => {
    for (const seed of [29, ...inSoak(6, 7, 8)]) {
      const { violations, counts, faults } = await runSeed({ scenario: 'calm', seed });
      expect(violations, `seed ${seed}`).toEqual([]);
      expect(counts.succeeded).toBe(300);
      expect(Object.values(faults).every(({ fired }) => fired === 0)).toBe(true);
    }
  });

  it('searches for at least one planted bug in each scenario that has planted bugs', () => {
    const scenariosOf = (bugs: readonly PlantedBug[]) => new Set(bugs.map(({ within }) => within));
    expect(scenariosOf(searchedBugs)).toEqual(scenariosOf(plantedBugs));
  });

  it('has a known seed for each planted bug', () => {
    const names = plantedBugs.map(({ name }) => name);
    expect(Object.keys(knownSeeds), 'npm run simulate -- --renew-seeds stale').toEqual(names);
  });

  it.for(searchedBugs)('finds a node that $wrong', { tags: 'thorough' }, async (bug, { task }) => {
    const scenario = scenarioOf(bug);
    const run: RunBug = (seed, isPlanted) =>
      isPlanted ? runSeed({ scenario, seed, bug, stopsEarly: true }) : runClean(scenario, seed, bug);
    const known = knownSeeds[bug.name]!;
    if (await showsBug(known, run)) {
      if (isSoak) expect((await run(known[0], false)).violations, `seed ${known[0]} without the bug`).toEqual([]);
      return;
    }
    // A change of the product may alter the run of a seed. That is acceptable if another seed shows the bug.
    await expect(findSeed(bug, known[0], run)).resolves.toBeDefined();
    Object.assign(task.meta, { warning: `the seed of ${bug.name} is stale: npm run simulate -- --renew-seeds stale` });
  });

  it('finds that late requests cause few hedges while all nodes are overloaded', { tags: 'thorough' }, async () => {
    expect((await runClean('latency', 930_010)).violations).toEqual([]);
  });

  it.each([880_013, ...inSoak(881_018)])(
    'finds that a client that names its rack sends few hedges, seed %i',
    { tags: 'thorough' },
    async (seed) => {
      expect((await runClean('latency', seed)).violations).toEqual([]);
    },
  );

  it('finds no violation if the first repair of a corrupted replica comes from a stale owner', {
    tags: 'thorough',
  }, async () => {
    const { violations, faults } = await runClean(
      'eventual',
      1425,
      plantedBugs.find(({ name }) => name === 'no-repair-before-answer'),
    );
    expect([violations, faults['bit-rot'].fired > 0]).toEqual([[], true]);
  });

  it('stops a run at its first violation if stopsEarly is set', async () => {
    const bug = plantedBugs.find(({ name }) => name === 'last-arrival-wins');
    const { violations, virtualMs } = await runSeed({ scenario: 'eventual', seed: 6, bug, stopsEarly: true });
    expect(violations[0]?.check).toBe('replica-memory');
    expect(virtualMs).toBeLessThan(20_000);
  });

  it('leaves out the faults that the setting `without` lists', { tags: 'thorough' }, async () => {
    const seed = 387;
    expect((await runClean('mixed', seed)).faults.crash.fired).toBeGreaterThan(0);
    // An ambush may crash a node, too.
    const { faults } = await runSeed({ scenario: 'mixed', seed, without: new Set(['crash', 'ambush']) });
    expect(faults.crash.fired + faults['lost-bytes'].fired).toBe(0);
  });
});
