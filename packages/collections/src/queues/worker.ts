/** Runs the jobs of a queue: leases each one, renews its lease, and stores how it has ended. */
import { checkOptions } from '../base/checks.ts';
import { CollectionError, messageOf, quote } from '../base/errors.ts';
import { randomBelow, sleep } from '../base/ports.ts';
import type { Store } from '../store/store.ts';
import { type Candidate, JobFinder } from './finder.ts';
import type { Jobs, Placed } from './jobs.ts';

export interface JobContext {
  readonly id: string;
  /** 1 for the first run. */
  readonly attempt: number;
  /** Aborts when the lease is lost, so that another worker may run the job, and at `stop({ abort: true })`. */
  readonly signal: AbortSignal;
}

export type Handler<Job> = (job: Job, context: JobContext) => unknown;

export interface WorkOptions {
  /** How many jobs run at once. Default 1. */
  readonly concurrency?: number | undefined;
}

export interface QueueWorker extends AsyncDisposable {
  /** Takes no more jobs, and waits for those that run. With `abort`, their signals abort; a job that then throws is due again at once. */
  stop(options?: { readonly abort?: boolean | undefined }): Promise<void>;
}

export interface WorkerSettings<Job> {
  readonly handler: Handler<Job>;
  readonly concurrency: number;
  readonly leaseMs: number;
  readonly backoffMs: readonly number[];
}

/** A job that crashes every worker must not come back for ever. */
const maxInterruptions = 10;
/** The floor of a shard is raised once in about this many jobs. It is drawn at random, because a worker may run only a few jobs. */
const jobsPerRaise = 64;

export class Worker<Job> implements QueueWorker {
  /** Resolves when the worker has stopped, and its jobs have ended. */
  readonly ended: Promise<unknown>;
  readonly #store: Store;
  readonly #jobs: Jobs<Job>;
  readonly #settings: WorkerSettings<Job>;
  readonly #stopping = new AbortController();
  /** One for each running job. */
  readonly #running = new Set<AbortController>();

  constructor(store: Store, jobs: Jobs<Job>, settings: WorkerSettings<Job>) {
    this.#store = store;
    this.#jobs = jobs;
    this.#settings = settings;
    const candidates = new JobFinder(store, jobs, settings.leaseMs, this.#stopping.signal).candidates();
    const runAll = async (): Promise<void> => {
      for await (const candidate of candidates) await this.#take(candidate);
    };
    this.ended = Promise.all(Array.from({ length: settings.concurrency }, runAll));
  }

  async stop(options: { readonly abort?: boolean | undefined } = {}): Promise<void> {
    checkOptions(options, ['abort']);
    this.#stopping.abort();
    if (options.abort === true) for (const running of this.#running) running.abort();
    await this.ended;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #take(candidate: Candidate): Promise<void> {
    const running = new AbortController();
    this.#running.add(running);
    const leased = await this.#persist(() => this.#jobs.lease(candidate, this.#leaseEnd()));
    if (leased !== undefined) await this.#persist(await this.#run(leased, running));
    this.#running.delete(running);
    candidate.release(leased !== undefined);
    if (leased === undefined || randomBelow(this.#store.ports, jobsPerRaise) > 0) return;
    await this.#jobs.floors.raise(candidate.shard).catch((error: unknown) => this.#store.report(error));
  }

  /** Runs the job, and returns the change that stores how it has ended. */
  async #run(leased: Placed, running: AbortController): Promise<() => Promise<unknown>> {
    const jobs = this.#jobs;
    const { id, attempts, failures } = leased.stored;
    if (attempts - failures > maxInterruptions) {
      return this.#failed(leased, new Error(`it was interrupted ${maxInterruptions} times`), undefined);
    }
    const done = new AbortController();
    void this.#keepLease(leased, running, done.signal);
    try {
      await this.#settings.handler(await jobs.decode(leased.stored), { id, attempt: attempts, signal: running.signal });
      return () => jobs.finish(leased);
    } catch (error) {
      if (running.signal.aborted) return () => jobs.postpone(leased, failures, 0);
      return this.#failed(leased, error, this.#settings.backoffMs[failures]);
    } finally {
      done.abort();
    }
  }

  /** @param delayMs the pause before the next attempt; undefined after the last attempt */
  #failed(leased: Placed, cause: unknown, delayMs: number | undefined): () => Promise<unknown> {
    const jobs = this.#jobs;
    const { id, failures } = leased.stored;
    const next = delayMs === undefined ? 'is now a dead letter' : `runs again in ${delayMs} ms`;
    const message = `job ${quote(id)} of ${jobs.name} failed, and ${next}: ${messageOf(cause)}`;
    this.#store.report(new CollectionError('JOB_FAILED', message, { collection: jobs.name, id, cause }));
    return () => (delayMs === undefined ? jobs.giveUp(leased, cause) : jobs.postpone(leased, failures + 1, delayMs));
  }

  /** Renews the lease until the job is done. It aborts the job if the lease ends first. */
  async #keepLease(leased: Placed, running: AbortController, done: AbortSignal): Promise<void> {
    const { ports } = this.#store;
    let { leasedUntil } = leased.stored;
    const renew = async (): Promise<void> => {
      const end = this.#leaseEnd();
      if (await this.#jobs.renew(leased, end)) leasedUntil = end;
      else if (!done.aborted) running.abort();
    };
    const awaitEnd = async (): Promise<void> => {
      while (await sleep(ports, Math.max(0, leasedUntil - ports.clock.wallMs()), done)) {
        if (ports.clock.wallMs() >= leasedUntil) return running.abort();
      }
    };
    void awaitEnd();
    while (await sleep(ports, this.#settings.leaseMs / 3, done)) await this.#store.persist(done, renew);
  }

  #leaseEnd(): number {
    return Math.floor(this.#store.ports.clock.wallMs()) + this.#settings.leaseMs;
  }

  /** A worker that stops tries once. If that fails, the lease ends by itself. */
  #persist<Result>(work: () => Promise<Result>): Promise<Result | undefined> {
    return this.#store.persist(this.#stopping.signal, work);
  }
}
