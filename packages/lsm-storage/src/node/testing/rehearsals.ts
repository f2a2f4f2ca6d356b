/** Test jobs for `rehearsing-worker.ts`. The run number in the plan selects the behaviour; `rehearse` handles other numbers. */

import type { CompactionJob } from '../../core/ports/job.ts';

export const SUCCEED = 1;
export const LAST_UNTIL_CANCELLED = 3;
export const CRASH = 100;
export const EXIT = 101;
/** Pauses for a day, then succeeds. */
export const PAUSE = 102;
/** Fails with a message that lists the directory's files, the codec's id and the thread's id. */
export const CONFESS = 103;
/** Fails with the priority of its thread as the message. */
export const REPORT_PRIORITY = 104;

export function rehearsal(run: number): CompactionJob {
  return {
    kind: 'compaction',
    inputs: [],
    relocated: [],
    plan: { run, valueFile: 0, blockBytes: 1, separateBytes: 1, firstSequence: 0, lastSequence: 0 },
    disposal: { oldest: false, now: 0, purge: { versionAt: { offset: 0, length: 0 }, rules: [] } },
    bytesPerSecond: 1,
  };
}
