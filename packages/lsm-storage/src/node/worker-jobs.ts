/**
 * Flushes and compactions of a store on the threads that all stores share, so that neither waits for the other and the
 * engine's thread for none of them. A job goes over as plain data, its bytes come back without being copied.
 */

import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { StorageError } from '../core/base/errors.ts';
import type { Job, JobResult } from '../core/ports/job.ts';
import type { JobControl, Jobs } from '../core/ports/jobs.ts';
import { CANCELLED, type WorkerSettings } from './job-messages.ts';
import { JobPool } from './job-pool.ts';
import { workerEntry } from './package-files.ts';
import { clearInterval, setInterval } from './system/timers.ts';

export interface WorkerJobsOptions extends WorkerSettings {
  /** The file that a thread begins with, for tests; default: the one that carries jobs out. */
  readonly entry?: URL;
}

/** How often the starter of a job is asked whether it is still wanted, and told how far it has come. */
const POLL_MS = 10;

/** Of this process, or of this thread if it is a worker itself; by the file that their threads begin with. */
const pools: Map<string, JobPool> = new Map();

export class WorkerJobs implements Jobs {
  readonly #settings: WorkerSettings;
  readonly #pool: JobPool;
  /** Settles, never failing, when the last job of the kind that was asked for has ended. */
  readonly #last: Record<Job['kind'], Promise<unknown>> = { flush: Promise.resolve(), compaction: Promise.resolve() };
  #stopped = false;

  /** Starts nothing yet. `IO_ERROR`: the code of the threads is not there, as in a bundle without this package beside it. */
  constructor({ directory, compression, level, entry = pathToFileURL(workerEntry()) }: WorkerJobsOptions) {
    this.#settings = { directory: resolve(directory), compression, level };
    this.#pool = pools.get(entry.href) ?? new JobPool(entry);
    pools.set(entry.href, this.#pool);
  }

  /**
   * Calls `here` only if no thread can be started. If a thread crashes, its job fails with `IO_ERROR`, and the next job
   * gets another thread. `CLOSED` after `stop`.
   */
  run(job: Job, control: JobControl, here?: () => Promise<JobResult>): Promise<JobResult> {
    const outcome = this.#last[job.kind].then(() => this.#carryOut(job, control, here));
    this.#last[job.kind] = outcome.catch(() => undefined);
    return outcome;
  }

  /** Waits for the jobs under way, which their starter may cancel. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(Object.values(this.#last));
  }

  async #carryOut(job: Job, control: JobControl, here?: () => Promise<JobResult>): Promise<JobResult> {
    if (this.#stopped) throw new StorageError('CLOSED', `the ${job.kind} comes after the end of its store`);
    const flag = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    const progress = new BigUint64Array(new SharedArrayBuffer(2 * BigUint64Array.BYTES_PER_ELEMENT));
    const tell = teller(progress, control);
    const givenUp = new AbortController();
    const poll = setInterval(() => {
      if (control.cancelled()) {
        cancel(flag);
        givenUp.abort();
      }
      tell();
    }, POLL_MS);
    try {
      return await this.#pool.run({ job, flag, progress, settings: this.#settings }, givenUp.signal, here);
    } finally {
      clearInterval(poll);
    }
  }
}

/** Tells the starter of a job how far it has come, if that is further than when it was told last. */
function teller(progress: BigUint64Array, control: JobControl): () => void {
  let told = 0;
  return () => {
    const bytesRead = Number(Atomics.load(progress, 0));
    if (bytesRead === told) return;
    told = bytesRead;
    control.progressed?.({ bytesRead, bytesWritten: Number(Atomics.load(progress, 1)) });
  };
}

function cancel(flag: Int32Array): void {
  Atomics.store(flag, 0, CANCELLED);
  Atomics.notify(flag, 0);
}
