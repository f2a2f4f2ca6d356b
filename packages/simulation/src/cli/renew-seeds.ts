/** `npm run simulate -- --renew-seeds`: replaces the known seeds that no longer show their bugs. */
import { plantedBug, plantedBugs } from '../planted-bugs/all-planted-bugs.ts';
import { scenarioOf } from '../scenario/planted-bug.ts';
import type { TaskRunner } from './campaign.ts';
import { findSeed, readKnownSeeds, type RunBug, showsBug, writeKnownSeeds } from './known-seeds.ts';

/**
 * Also adds the seeds of new bugs, and drops those of deleted ones. Saves each seed at once, so an interrupted run keeps its results.
 * @param names of the bugs to check
 * @returns true if each of them has a seed that works
 */
export async function renewSeeds(
  names: readonly string[],
  runners: readonly TaskRunner[],
  print: (line: string) => void,
  file?: string,
): Promise<boolean> {
  const entries = Object.entries(readKnownSeeds(file)).filter(([name]) => plantedBug(name) !== undefined);
  const seeds = Object.fromEntries(entries);
  writeKnownSeeds(seeds, file);
  const counts = { kept: 0, renewed: 0, failed: 0 };
  const left = plantedBugs.filter(({ name }) => names.includes(name)).values();
  const takeBugs = async (runner: TaskRunner): Promise<void> => {
    for (const bug of left) {
      const task = { scenario: scenarioOf(bug), without: [], bug: bug.name };
      const run: RunBug = (seed, isPlanted) => runner.run({ ...task, seed, isHarmless: !isPlanted, stopsEarly: true });
      const known = seeds[bug.name];
      try {
        if (known !== undefined && (await showsBug(known, run))) {
          counts.kept += 1;
          continue;
        }
        print(`${bug.name}: searching for a seed`);
        const found = await findSeed(bug, known?.[0] ?? 0, run);
        seeds[bug.name] = found;
        writeKnownSeeds(seeds, file);
        counts.renewed += 1;
        print(`${bug.name}: seed ${found[0]} fails ${found[1]}`);
      } catch (error) {
        counts.failed += 1;
        print(`${bug.name}: ${error instanceof Error ? error.message : String(error)}`);
      }
    }
  };
  await Promise.all(runners.map(takeBugs));
  print(`${counts.kept} kept, ${counts.renewed} renewed, ${counts.failed} failed`);
  return counts.failed === 0;
}
