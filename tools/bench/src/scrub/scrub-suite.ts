/** `npm run bench -- scrub`: shows what a scrub costs puts and cold gets. */
import { canRun } from '../cluster/installed.ts';
import { usualMemoryBudgetMib } from '../cluster/servers/servers.ts';
import { type CommonArguments, commandLine, integer, memoryBudget, option, UsageError } from '../command-line.ts';
import type { Suite } from '../suite.ts';
import { judgeScrub, printScrub, type ScrubReport } from './scrub-report.ts';
import { runScrub, type ScrubRequest } from './scrub-run.ts';

export const scrubSuite: Suite<ScrubRequest & CommonArguments, ScrubReport> = {
  name: 'scrub',
  summary: 'the speed of puts and cold gets with a scrub and without',
  commandLine: commandLine({
    megabytes: option('--megabytes N', 'how many MB each node gets, in values of 10 kB', integer(1e6), 1000, 20),
    memoryBudgetMib: option('--memory-budget MIB', 'of each node', memoryBudget, usualMemoryBudgetMib, 16),
    seconds: option('--seconds N', 'how long each measurement takes', integer(600), 5, 1),
    rounds: option('--rounds N', 'how often each side is measured', integer(99), 6, 1),
  }),
  async measure(args, { say, signal }) {
    if (!canRun('cc')) throw new UsageError('the slow disk of this bench needs Linux and a C compiler, cc');
    return judgeScrub(await runScrub(args, say, signal));
  },
  print: printScrub,
  isWhole: ({ targets }) => targets.length > 0,
};
