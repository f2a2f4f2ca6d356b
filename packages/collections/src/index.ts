/**
 * Typed records, indexes, transactions, counters and queues, in one strong keyspace.
 *
 * ```ts
 * const db = await openDatabase(kv, 'shop', { users: collection(User, { unique: { email: 'email' } }) });
 * await db.users.insert({ email: 'ada@example.com' });
 * ```
 *
 * The package imports only types and pure functions of the client, so it runs wherever the client does. Its folders are layers, and import
 * only downwards: records, counters and queues; store; format; base.
 * @packageDocumentation
 */
export { CollectionError, type CollectionErrorCode } from './base/errors.ts';
export type { Ports } from './base/ports.ts';
export { type Bounds, type Counters, counters, type CountersInTransaction } from './counters/counters.ts';
export {
  type Database,
  type DatabaseOptions,
  type Declaration,
  openDatabase,
  type Transaction,
  type TransactionOptions,
} from './database.ts';
export type { DeadLetter, QueuedJob } from './queues/jobs.ts';
export { type EnqueueOptions, type Queue, queue, type QueueInTransaction, type QueueOptions } from './queues/queue.ts';
export type { JobContext } from './queues/run.ts';
export type { QueueStats } from './queues/stats.ts';
export type { QueueWorker, WorkOptions } from './queues/worker.ts';
export { remove } from './records/changes.ts';
export { collection } from './records/collection.ts';
export type {
  ChangesOptions,
  Collection,
  CollectionInTransaction,
  CollectionOptions,
  Index,
  IndexOptions,
  ListOptions,
  QueryOptions,
  RecordChange,
  RecordOf,
  RecordPage,
  RecordPageOptions,
  UniqueIndex,
  WriteOptions,
} from './records/types.ts';
export type { Page, PageOptions } from './store/pages.ts';
export type { Part, Problem, RepairReport } from './store/part.ts';
