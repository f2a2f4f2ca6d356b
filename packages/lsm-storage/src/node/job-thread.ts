/** A worker thread that runs one job at a time, and keeps the process alive only while it has one. */

import { Worker, type WorkerOptions } from 'node:worker_threads';
import { StorageError } from '../core/base/errors.ts';
import type { JobResult } from '../core/ports/job.ts';
import type { JobReply, JobRequest } from './job-messages.ts';
import { unpackError } from './thread-errors.ts';

interface JobUnderWay {
  readonly resolve: (result: JobResult) => void;
  readonly reject: (error: Error) => void;
}

export class JobThread {
  readonly #worker: Worker;
  #underWay: JobUnderWay | undefined;
  #lost = false;

  /** `entry` is the file that the thread starts with. It must call `serveJobs`. */
  constructor(entry: URL, options: WorkerOptions) {
    this.#worker = new Worker(entry, options);
    this.#worker.unref();
    this.#worker.on('message', (reply: JobReply) => {
      if ('result' in reply) this.#underWay?.resolve(reply.result);
      else this.#underWay?.reject(unpackError(reply.error));
    });
    this.#worker.on('error', (cause) => this.#lose('crashed', cause));
    this.#worker.on('messageerror', (cause) => this.#lose('sent an unreadable message', cause));
    this.#worker.on('exit', (code) => this.#lose(`ended with exit code ${code}`));
  }

  /** True once the thread has ended, for any reason. */
  get lost(): boolean {
    return this.#lost;
  }

  /** Fails with `IO_ERROR` if the thread crashes. */
  async execute(request: JobRequest): Promise<JobResult> {
    // Call `unref` even for a new thread: adding the message listener has undone the constructor's `unref`.
    if (request.isUnref === true) this.#worker.unref();
    else this.#worker.ref();
    try {
      return await new Promise((resolve, reject) => {
        this.#underWay = { resolve, reject };
        this.#worker.postMessage(request);
      });
    } finally {
      this.#underWay = undefined;
      this.#worker.unref();
    }
  }

  end(): void {
    this.#lost = true;
    void this.#worker.terminate();
  }

  #lose(how: string, cause?: unknown): void {
    if (this.#lost) return;
    this.end();
    this.#underWay?.reject(new StorageError('IO_ERROR', `the worker thread ${how}`, { cause }));
  }
}
