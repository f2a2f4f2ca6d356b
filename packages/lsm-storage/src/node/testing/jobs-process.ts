/** Runs one job on a worker thread, prints the result, and does not stop the thread. The argument is the worker's entry point. */

import { WorkerJobs } from '../worker-jobs.ts';
import { rehearsal, SUCCEED } from './rehearsals.ts';

const jobs = new WorkerJobs({
  directory: '.',
  compression: 'none',
  entry: new URL(process.argv[2] ?? ''),
});
const { added } = await jobs.run(rehearsal(SUCCEED), { cancelled: () => false });
process.stdout.write(`run ${added?.run.number}`);
