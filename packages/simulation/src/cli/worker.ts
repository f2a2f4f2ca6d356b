/** A worker process: runs one seed after the other, as it is told. */
import { setImmediate } from 'node:timers/promises';
import type { Violation } from '../history/history.ts';
import { plantedBug } from '../planted-bugs/all-planted-bugs.ts';
import { runSeed, type SeedResult } from '../run-seed.ts';
import type { SeedTask } from './seed-task.ts';

/** Rejections that nobody handled, in the code under test too: in production each would end the process. */
const unhandled: Violation[] = [];

process.on('unhandledRejection', (reason) => {
  const message = reason instanceof Error ? (reason.stack ?? reason.message) : String(reason);
  unhandled.push({ check: 'unhandled-rejection', operations: [], message });
});
process.on('disconnect', () => process.exit(0));
process.on('message', (task: SeedTask) => {
  run(task).catch((error: unknown) => {
    // There is no result to send. The campaign waits for one, and the end of this process tells it that none will come.
    console.error(error);
    process.exit(1);
  });
});

async function run({ scenario, seed, without, bug }: SeedTask): Promise<void> {
  unhandled.length = 0;
  const result = await runSeed({ scenario, seed, without: new Set(without), bug: plantedBug(bug) });
  // Node reports the last unhandled rejections of the run only when its promise jobs are over.
  await setImmediate();
  const all: SeedResult = { ...result, violations: [...result.violations, ...unhandled] };
  process.send?.(all);
}
