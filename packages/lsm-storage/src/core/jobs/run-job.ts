/** The entry point for jobs, on a worker thread or on the engine's own. */

import type { Job, JobResult } from '../ports/job.ts';
import { flushLog, type JobPorts } from './flush.ts';
import { mergeRuns } from './merge-runs.ts';

export async function runJob(job: Job, ports: JobPorts): Promise<JobResult> {
  return { added: job.kind === 'flush' ? await flushLog(job, ports) : await mergeRuns(job, ports) };
}
