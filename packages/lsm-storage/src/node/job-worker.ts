/** The entry point of the worker threads of {@link WorkerJobs}. */

import { runJob } from '../core/jobs/run-job.ts';
import { serveJobs } from './serve-jobs.ts';

serveJobs(runJob);
