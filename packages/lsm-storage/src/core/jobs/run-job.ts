/** The entry point for jobs, on a worker thread or on the engine's own. */

import type { Job, JobResult } from '../ports/job.ts';
import { flushLog, type JobPorts } from './flush.ts';
import { mergeRuns } from './merge-runs.ts';

export async function runJob(job: Job, ports: JobPorts): Promise<JobResult> {
  return job.kind === 'flush' ? { added: await flushLog(job, ports) } : mergeRuns(job, ports);
}
