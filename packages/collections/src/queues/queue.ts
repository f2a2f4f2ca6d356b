/** Declares a queue, and implements its methods. */
import type { SchemaInput, SchemaOutput, StandardSchema, TemporalDuration } from '@kv/client-sdk';
import { checkDuration, checkInteger, checkOptions, checkType } from '../base/checks.ts';
import { CollectionError } from '../base/errors.ts';
import { maxDelayMs, onAbort } from '../base/ports.ts';
import { checkSchema } from '../base/schema.ts';
import { toJson } from '../format/values.ts';
import type { Attempt } from '../store/attempt.ts';
import type { Page, PageOptions } from '../store/pages.ts';
import type { OpenPart, Part } from '../store/part.ts';
import { type AwaitSchema, unlimited } from '../store/schema-limit.ts';
import type { Store } from '../store/store.ts';
import { transact } from '../store/transact.ts';
import { type DeadLetter, Jobs, type NewJob, type QueuedJob } from './jobs.ts';
import { Run } from './run.ts';
import { type QueueStats, statsOf } from './stats.ts';
import { type Handler, type QueueWorker, Worker, type WorkerSettings, type WorkOptions } from './worker.ts';

export interface QueueOptions {
  /** The pause before each retry, in milliseconds. After the last, the job is a dead letter. Default: 1 s, 5 s, 30 s, 5 min, 30 min. */
  readonly backoffMs?: readonly (number | TemporalDuration)[] | undefined;
  /** How long a job stays leased after its worker has died, in milliseconds. A live worker renews its lease. Default 30,000. */
  readonly leaseMs?: number | TemporalDuration | undefined;
  /** How long a handler may run, in milliseconds. Then its signal aborts, and the attempt has failed. Default: no limit. */
  readonly timeoutMs?: number | TemporalDuration | undefined;
}

export interface EnqueueOptions {
  /** How long the job waits before it runs, in milliseconds. Default 0; less than 0 means now too. */
  readonly delayMs?: number | TemporalDuration | undefined;
  /** While a job with this id waits or runs, the call adds no other one. Default: a new UUID. */
  readonly id?: string | undefined;
  /** True cancels the job that has this `id`, and adds the new one in the same step. Default false. */
  readonly replace?: boolean | undefined;
}

interface JobCalls<Job> {
  /** Returns the job with this id, if it waits or runs. @throws CollectionError SCHEMA */
  get(id: string): Promise<QueuedJob<Job> | undefined>;
  /** Removes the job with this id, and returns true if there was one. If it runs, its signal aborts within a third of the lease. */
  cancel(id: string): Promise<boolean>;
}

/** Every job runs at least once, in no fixed order. */
export interface Queue<Job, Input = Job> extends JobCalls<Job> {
  /** Returns the id of the job. @throws CollectionError SCHEMA, TOO_LARGE */
  enqueue(job: Input, options?: EnqueueOptions): Promise<string>;
  /** Runs jobs until the worker is stopped. A job is done when the handler returns, and has failed if it throws. */
  work(handler: Handler<Job>, options?: WorkOptions): QueueWorker;
  /** Measures the queue. It reads only a sample of a long one. */
  stats(): Promise<QueueStats>;
  /** Returns a page of the jobs that have failed too often, in the order of their ids. */
  deadLetters(options?: PageOptions): Promise<Page<DeadLetter>>;
  /** Enqueues a dead letter again. @throws CollectionError NOT_FOUND, and DUPLICATE while another job has its id */
  retry(id: string): Promise<void>;
  /** Removes a dead letter, if there is one. */
  discard(id: string): Promise<void>;
}

export interface QueueInTransaction<Input, Job = unknown> extends JobCalls<Job> {
  /** Returns the id of the job, which exists only if the transaction commits. */
  enqueue(job: Input, options?: EnqueueOptions): string;
}

/** A hundred years. A due time this far ahead still fits into the key of a job. */
const maxJobDelayMs = 100 * 365 * 86_400_000;

/** Declares a queue of jobs that fit a Standard Schema. @throws CollectionError INVALID_DECLARATION, INVALID_ARGUMENT */
export function queue<Schema extends StandardSchema>(
  schema: Schema,
  options: QueueOptions = {},
): Part<
  Queue<SchemaOutput<Schema>, SchemaInput<Schema>>,
  QueueInTransaction<SchemaInput<Schema>, SchemaOutput<Schema>>
> {
  checkSchema(schema);
  checkOptions(options, ['backoffMs', 'leaseMs', 'timeoutMs']);
  const { backoffMs = [1000, 5000, 30_000, 300_000, 1_800_000], leaseMs = 30_000, timeoutMs } = options;
  checkType('backoffMs', backoffMs, 'list');
  const settings = {
    backoffMs: Array.from(backoffMs, (pause) => checkDuration('each backoffMs', pause, 0, maxJobDelayMs)),
    leaseMs: checkDuration('leaseMs', leaseMs, 100, maxDelayMs),
    timeoutMs: timeoutMs === undefined ? undefined : checkDuration('timeoutMs', timeoutMs, 1, maxDelayMs),
  };
  return {
    // A stored queue without `tracked` may still have jobs of release 0.4.0.
    declare: (_, stored) => (stored?.kind === 'queue' ? stored : { kind: 'queue', tracked: true }),
    open: (store, name) => open(store, new Jobs(store, name, schema), settings),
  };
}

function open<Job>(
  store: Store,
  jobs: Jobs<Job>,
  settings: Pick<WorkerSettings<Job>, 'backoffMs' | 'leaseMs' | 'timeoutMs'>,
): OpenPart<Queue<Job, unknown>, QueueInTransaction<unknown, Job>> {
  const workers = new Set<Worker<Job>>();
  const stopAll = (): Promise<unknown> => Promise.all([...workers].map((worker) => worker.stop()));
  onAbort(store.closed, () => void stopAll());
  const enqueueWithin = (attempt: Attempt, request: EnqueueRequest, awaitSchema: AwaitSchema): string => {
    const { id = jobs.newId(attempt, request.delayMs) } = request;
    void attempt.step(() => jobs.enqueue(attempt, { ...request, id, named: request.id !== undefined }, awaitSchema));
    return id;
  };
  const inOrder = <Result>(id: string, write: (awaitSchema: AwaitSchema) => Promise<Result>): Promise<Result> =>
    store.writeOrder.run(jobs.name, id, write);
  const within = (attempt: Attempt): QueueInTransaction<unknown, Job> => ({
    enqueue: (job, options) => enqueueWithin(attempt, requestOf(job, options), unlimited),
    get: (id) => attempt.lookup(() => jobs.get(attempt, id)),
    cancel: (id) => attempt.step(() => jobs.cancel(attempt, id)),
  });
  const calls: Queue<Job, unknown> = {
    async enqueue(job, options) {
      const request = requestOf(job, options);
      const commit = (awaitSchema: AwaitSchema): Promise<string> =>
        transact(store, (attempt) => enqueueWithin(attempt, request, awaitSchema));
      return await (request.id === undefined ? commit(unlimited) : inOrder(request.id, commit));
    },
    work(handler, options = {}) {
      if (typeof handler !== 'function')
        throw new CollectionError('INVALID_ARGUMENT', 'the handler of work must be a function');
      checkOptions(options, ['concurrency']);
      const { concurrency = 1 } = options;
      checkInteger('concurrency', concurrency, 1, 1000);
      store.checkOpen();
      const worker = new Worker(store, jobs, { ...settings, handler, concurrency });
      workers.add(worker);
      void worker.ended.then(() => workers.delete(worker));
      return worker;
    },
    get: (id) => transact(store, (attempt) => within(attempt).get(id)),
    cancel: (id) => inOrder(id, () => transact(store, (attempt) => within(attempt).cancel(id))),
    stats: () => statsOf(store, jobs.name, jobs.floors),
    deadLetters: (options = {}) => jobs.deadLetters(options),
    retry: (id) => inOrder(id, () => jobs.retry(id)),
    discard: (id) => inOrder(id, () => jobs.discard(id)),
  };
  return { calls: store.asCalls(calls, ['work']), within, ended: stopAll };
}

/** A copy of the arguments of `enqueue`. Without an id, each attempt generates one. */
type EnqueueRequest = Omit<NewJob, 'id' | 'named'> & Pick<EnqueueOptions, 'id'>;

function requestOf(job: unknown, options: EnqueueOptions = {}): EnqueueRequest {
  checkOptions(options, ['delayMs', 'id', 'replace']);
  const { id, delayMs: delay = 0, replace = false } = options;
  const delayMs = checkDuration('delayMs', delay, -Infinity, maxJobDelayMs);
  checkType('replace', replace, 'boolean');
  if (replace && id === undefined) throw new CollectionError('INVALID_ARGUMENT', 'replace needs the id of the job');
  const isFromOwnHandler = id !== undefined && Run.isHandlerOf(id);
  return { id, input: toJson(job), delayMs: Math.max(0, delayMs), replace, isFromOwnHandler };
}
