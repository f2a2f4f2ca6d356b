/** A worker thread that runs the test jobs of `rehearsals.ts`. Some of them crash or fail on purpose. */

import { getPriority } from 'node:os';
import { threadId } from 'node:worker_threads';
import { rehearse } from '../../contract/jobs-contract.ts';
import { serveJobs } from '../serve-jobs.ts';
import { CONFESS, CRASH, EXIT, PAUSE, REPORT_PRIORITY, SUCCEED } from './rehearsals.ts';

const DAY_SECONDS = 24 * 60 * 60;

serveJobs(async (job, ports) => {
  switch (job.plan.run) {
    case CRASH:
      setImmediate(() => {
        throw new Error('something nobody expected');
      });
      return new Promise(() => undefined);
    case EXIT:
      process.exit(3);
      break;
    case PAUSE:
      await ports.pace(DAY_SECONDS);
      return rehearse({ ...job, plan: { ...job.plan, run: SUCCEED } }, ports.control);
    case CONFESS:
      throw new Error(`${(await ports.fileSystem.list('')).join()} ${ports.codec.id} ${threadId}`);
    case REPORT_PRIORITY:
      throw new Error(`priority ${getPriority()}.`);
    default:
      return rehearse(job, ports.control);
  }
});
