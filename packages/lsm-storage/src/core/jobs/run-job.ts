/** Carries a job out: what a worker thread calls, and what the engine calls where there is none. */

import type { Job, JobResult } from '../ports/job.ts';
import { flushLog, type JobPorts } from './flush.ts';
import { mergeRuns } from './merge-runs.ts';

export async function runJob(job: Job, ports: JobPorts): Promise<JobResult> {
  return { added: job.kind === 'flush' ? await flushLog(job, ports) : await mergeRuns(job, ports) };
}
