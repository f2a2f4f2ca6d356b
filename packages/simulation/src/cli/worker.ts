/** A worker process. It runs the seeds that it is sent, one at a time. */
import { setImmediate } from 'node:timers/promises';
import type { Violation } from '../history/history.ts';
import { plantedBug } from '../planted-bugs/all-planted-bugs.ts';
import { runSeed, type SeedResult } from '../run-seed.ts';
import { harmless } from '../scenario/planted-bug.ts';
import type { SeedTask } from './seed-task.ts';

/** Unhandled rejections, including those of the code under test. In production each would end the process. */
const unhandled: Violation[] = [];

process.on('unhandledRejection', (reason) => {
  const message = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
  unhandled.push({ check: 'unhandled-rejection', operations: [], message });
});
process.on('disconnect', () => process.exit(0));
process.on('message', (task: SeedTask) => {
  run(task).catch((error: unknown) => {
    // There is no result to send. Exit, so that the campaign stops waiting for one.
    console.error(error);
    process.exit(1);
  });
});

async function run({ scenario, seed, without, bug: name, isHarmless, ...settings }: SeedTask): Promise<void> {
  unhandled.length = 0;
  const planted = plantedBug(name);
  const bug = planted !== undefined && isHarmless === true ? harmless(planted) : planted;
  const result = await runSeed({ ...settings, scenario, seed, without: new Set(without), bug });
  // Node reports the last unhandled rejections of the run only when its promise jobs are over.
  await setImmediate();
  const all: SeedResult = { ...result, violations: [...result.violations, ...unhandled] };
  process.send?.(all);
}
