/**
 * The worker threads that all stores share. One is started when there is a job and none is free, serves whatever store
 * comes next, and is let go when there was nothing to do for a while.
 */

import { availableParallelism } from 'node:os';
import { pathToFileURL } from 'node:url';
import type { ResourceLimits, WorkerOptions } from 'node:worker_threads';
import { StorageError } from '../core/base/errors.ts';
import type { Job, JobResult } from '../core/ports/job.ts';
import type { JobRequest } from './job-messages.ts';
import { JobThread } from './job-thread.ts';
import { requireOf } from './package-files.ts';
import { clearTimeout, setTimeout } from './system/timers.ts';

/**
 * Threads that flush, and as many that compact, so that no flush waits for a compaction. More than there are processors,
 * since a compaction that is held to a rate does little but wait.
 */
export const MOST_OF_A_KIND: number = Math.max(4, availableParallelism());

/**
 * A new thread reads and compiles its code first: a flush takes three times as long on it. Under a steady load the next one comes
 * within this time.
 */
const IDLE_MS = 60_000;

/**
 * Jobs make little that lives long: with V8's own limit, 48 MiB, a thread's young objects took 20 MiB more and were
 * collected no faster.
 */
const HEAP_LIMITS: ResourceLimits = { maxYoungGenerationSizeMb: 12 };

interface IdleThread {
  readonly thread: JobThread;
  /** The kind of its last job. */
  readonly kind: Job['kind'];
  readonly end: NodeJS.Timeout;
}

export class JobPool {
  readonly #entry: URL;
  readonly #options: WorkerOptions;
  /** The one that was busy last is the last, and the next to be busy: the others get to their end. */
  readonly #idle: IdleThread[] = [];
  readonly #busy: Record<Job['kind'], number> = { flush: 0, compaction: 0 };
  /** Jobs that wait for others to end, oldest first. */
  readonly #waiting: Record<Job['kind'], Set<() => void>> = { flush: new Set(), compaction: new Set() };

  readonly #idleMs: number;

  /** `entry`: the file that a thread begins with; `idleMs`: after which it is let go when there is nothing to do. */
  constructor(entry: URL, idleMs: number = IDLE_MS) {
    this.#entry = entry;
    this.#idleMs = idleMs;
    this.#options = { ...loaderOptions(entry), name: 'storage jobs', resourceLimits: HEAP_LIMITS };
  }

  /**
   * Ends with `CLOSED` if `signal` aborts before the job begins. If no thread can be started, as in a container that
   * may have no more of them, `here` does the job.
   */
  async run(request: JobRequest, signal: AbortSignal, here: () => Promise<JobResult> = nowhere): Promise<JobResult> {
    const { kind } = request.job;
    await this.#turn(kind, signal);
    try {
      const thread = this.#take(kind);
      if (thread === undefined) return await here();
      return await thread.carryOut(request).finally(() => this.#giveBack(thread, kind));
    } finally {
      const [next] = this.#waiting[kind];
      if (next === undefined) this.#busy[kind]--;
      else next();
    }
  }

  async #turn(kind: Job['kind'], signal: AbortSignal): Promise<void> {
    if (this.#busy[kind] < MOST_OF_A_KIND) {
      this.#busy[kind]++;
      return;
    }
    const waiting = this.#waiting[kind];
    await new Promise<void>((resolve, reject) => {
      const begin = (): void => {
        waiting.delete(begin);
        resolve();
      };
      waiting.add(begin);
      signal.addEventListener('abort', () => {
        if (waiting.delete(begin)) reject(new StorageError('CLOSED', `the ${kind} was given up before it began`));
      });
    });
  }

  /**
   * Prefers a thread whose last job was of this kind, because it has compiled the code for it. `undefined`: no thread is idle, and
   * none can be started.
   */
  #take(kind: Job['kind']): JobThread | undefined {
    // The index -1 is that of the last thread.
    const at = this.#idle.findLastIndex((each) => each.kind === kind);
    const [idle] = this.#idle.splice(at, 1);
    if (idle === undefined) return this.#start();
    clearTimeout(idle.end);
    return idle.thread.lost ? this.#take(kind) : idle.thread;
  }

  #start(): JobThread | undefined {
    try {
      return new JobThread(this.#entry, this.#options);
    } catch {
      return undefined;
    }
  }

  #giveBack(thread: JobThread, kind: Job['kind']): void {
    if (thread.lost) return;
    const end = setTimeout(() => {
      this.#idle.splice(this.#idle.indexOf(idle), 1);
      thread.end();
    }, this.#idleMs).unref();
    const idle: IdleThread = { thread, kind, end };
    this.#idle.push(idle);
  }
}

function nowhere(): Promise<never> {
  return Promise.reject(new StorageError('IO_ERROR', 'no worker thread can be started'));
}

const SOURCE = '.ts';

/**
 * A thread that begins with TypeScript has to be told how to read it, whatever its starter was told; a build needs
 * nothing.
 */
export function loaderOptions(entry: URL): WorkerOptions {
  if (!entry.pathname.endsWith(SOURCE)) return {};
  // Not `import.meta.resolve`, which bundlers would follow.
  const api = new URL('esm/api/index.mjs', pathToFileURL(requireOf(entry).resolve('tsx')));
  const loader = `import { register } from '${api.href}'; register();`;
  return { execArgv: ['--import', `data:text/javascript,${encodeURIComponent(loader)}`] };
}
