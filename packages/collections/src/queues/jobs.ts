/**
 * The stored jobs of one queue, and their changes. The key of a job sorts by the time when it is due. A lease changes
 * only its value. A change that creates a key also writes the signal of its shard, which idle workers watch: see floors.ts.
 */
import type { StandardSchema } from '@kv/client-sdk';
import { fitsInto } from '../base/checks.ts';
import { CollectionError, isKvError, messageOf, quote } from '../base/errors.ts';
import { validate } from '../base/schema.ts';
import { deadLettersOf, jobKey, keyOf, prefixOf, shardCount } from '../format/keys.ts';
import { storedForm } from '../format/stored-form.ts';
import { fromJson } from '../format/values.ts';
import type { Attempt } from '../store/attempt.ts';
import { type Page, type PageOptions, readPage } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import { transact } from '../store/transact.ts';
import { Floors } from './floors.ts';

export interface EnqueueOptions {
  /** How long the job waits before it runs, in milliseconds. Default 0. */
  readonly delayMs?: number | undefined;
  /** While a job with this id waits or runs, the call adds no other one. Default: a new UUID. */
  readonly id?: string | undefined;
}

/** A job that has failed too often. */
export interface DeadLetter {
  readonly id: string;
  /** As it was stored: it may have failed because it does not fit the schema. */
  readonly job: unknown;
  readonly attempts: number;
  /** The message of the last error. */
  readonly error: string;
  readonly failedAt: Date;
}

export interface StoredJob {
  readonly id: string;
  /** As JSON. */
  readonly job: unknown;
  /** True if the enqueuer chose the id. Another key then reserves it. */
  readonly named: boolean;
  /** Rises with each lease, and so identifies it. */
  readonly attempts: number;
  /** The attempts that ended with an error. The others were interrupted. */
  readonly failures: number;
  /** In milliseconds since 1970; 0 if there is no lease. */
  readonly leasedUntil: number;
}

type StoredLetter = Omit<StoredJob, 'failures' | 'leasedUntil'> & { readonly error: string; readonly failedAt: number };

/** A job, as it was read or leased. */
export interface Placed {
  readonly key: string;
  readonly stored: StoredJob;
  readonly version: string;
}

const maxErrorLength = 1000;
/** It leaves room in an atomic change for the keys and the error that a worker adds. Otherwise a failed job could never be moved. */
const maxJobBytes = 1_000_000;

export class Jobs<Job> {
  readonly name: string;
  readonly floors: Floors;
  readonly #store: Store;
  readonly #schema: StandardSchema<unknown, Job>;

  constructor(store: Store, name: string, schema: StandardSchema<unknown, Job>) {
    this.name = name;
    this.floors = new Floors(store, name);
    this.#store = store;
    this.#schema = schema;
  }

  /** @param input as JSON. @throws CollectionError SCHEMA, TOO_LARGE */
  async enqueue(
    attempt: Attempt,
    { id, named }: Pick<StoredJob, 'id' | 'named'>,
    input: unknown,
    delayMs: number,
  ): Promise<void> {
    const job = await storedForm(this.#schema, input, await this.decode({ id, job: input }));
    if (!fitsInto(maxJobBytes, JSON.stringify(job))) {
      const message = `a job for ${this.name} has at most ${maxJobBytes} bytes`;
      throw new CollectionError('TOO_LARGE', message, { collection: this.name, id });
    }
    await this.#add(attempt, { id, named, job }, delayMs);
  }

  /** @throws CollectionError SCHEMA */
  decode({ id, job }: Pick<StoredJob, 'id' | 'job'>): Promise<Job> {
    return validate(this.#schema, fromJson(job), `a job for ${this.name}`, { collection: this.name, id });
  }

  /** Returns the leased job, or undefined if its key no longer has this version. */
  async lease({ key, stored, version }: Placed, leasedUntil: number): Promise<Placed | undefined> {
    const leased = { ...stored, attempts: stored.attempts + 1, leasedUntil };
    try {
      const written = await this.#store.keyspace.set(key, leased, { ifMatch: version, ttlMs: 0 });
      return { key, stored: leased, version: written.version };
    } catch (error) {
      if (isKvError(error, 'CONFLICT')) return undefined;
      throw error;
    }
  }

  /** Returns false if the lease is lost. */
  renew(leased: Placed, leasedUntil: number): Promise<boolean> {
    return this.#whileLeased(leased, (attempt) => attempt.set(leased.key, { ...leased.stored, leasedUntil }));
  }

  async finish(leased: Placed): Promise<boolean> {
    try {
      // Most jobs have one key, and end before their lease is renewed.
      if (!leased.stored.named) {
        await this.#store.keyspace.delete(leased.key, { ifMatch: leased.version });
        return true;
      }
    } catch (error) {
      if (!isKvError(error, 'CONFLICT')) throw error;
    }
    return await this.#whileLeased(leased, (attempt) => this.#remove(attempt, leased));
  }

  /** Ends the lease, and makes the job due after the delay. */
  postpone(leased: Placed, failures: number, delayMs: number): Promise<boolean> {
    return this.#whileLeased(leased, (attempt) => {
      attempt.delete(leased.key);
      return this.#place(attempt, { ...leased.stored, failures, leasedUntil: 0 }, delayMs);
    });
  }

  /** Makes the job a dead letter. */
  giveUp(leased: Placed, cause: unknown): Promise<boolean> {
    const { id, job, named, attempts } = leased.stored;
    const [error, failedAt] = [messageOf(cause).slice(0, maxErrorLength), this.#now()];
    return this.#whileLeased(leased, (attempt) => {
      this.#remove(attempt, leased);
      attempt.set(this.#letterKey(id), { id, job, named, attempts, error, failedAt } satisfies StoredLetter);
    });
  }

  deadLetters(options: PageOptions): Promise<Page<DeadLetter>> {
    return readPage(this.#store, { prefix: prefixOf(deadLettersOf(this.name)) }, options, (rows) =>
      rows.map(({ value }) => {
        const { id, job, attempts, error, failedAt } = value as StoredLetter;
        return { id, job: fromJson(job), attempts, error, failedAt: new Date(failedAt) };
      }),
    );
  }

  /** @throws CollectionError NOT_FOUND, DUPLICATE */
  retry(id: string): Promise<void> {
    const { name: collection } = this;
    return transact(this.#store, async (attempt) => {
      const letter = (await attempt.read(this.#letterKey(id)))?.value as StoredLetter | undefined;
      if (letter === undefined) {
        throw new CollectionError('NOT_FOUND', `${collection} has no dead letter ${quote(id)}`, { collection, id });
      }
      attempt.delete(this.#letterKey(id));
      if (await this.#add(attempt, letter, 0)) return;
      const message = `${collection} has another job ${quote(id)}: retry the dead letter later, or discard it`;
      throw new CollectionError('DUPLICATE', message, { collection, id });
    });
  }

  async discard(id: string): Promise<void> {
    await this.#store.keyspace.delete(this.#letterKey(id));
  }

  /** Returns false if another job has this id. */
  async #add(
    attempt: Attempt,
    { id, named, job }: Pick<StoredJob, 'id' | 'named' | 'job'>,
    delayMs: number,
  ): Promise<boolean> {
    if (named) {
      if ((await attempt.read(keyOf(this.name, id))) !== undefined) return false;
      attempt.set(keyOf(this.name, id), true);
    }
    await this.#place(attempt, { id, job, named, attempts: 0, failures: 0, leasedUntil: 0 }, delayMs);
    return true;
  }

  #place(attempt: Attempt, stored: StoredJob, delayMs: number): Promise<void> {
    const [shard, dueAt] = [attempt.lane % shardCount, this.#now() + delayMs];
    attempt.set(jobKey(this.name, shard, dueAt, stored.id), stored);
    return this.floors.admit(attempt, shard, dueAt);
  }

  #remove(attempt: Attempt, { key, stored }: Placed): void {
    attempt.delete(key);
    if (stored.named) attempt.delete(keyOf(this.name, stored.id));
  }

  /** It reads the job first, so it is safe to repeat after an unknown outcome. Returns false if the lease is over. */
  #whileLeased({ key, stored }: Placed, change: (attempt: Attempt) => void | Promise<void>): Promise<boolean> {
    return transact(this.#store, async (attempt) => {
      const present = (await attempt.read(key))?.value as StoredJob | undefined;
      const isLeased = present?.attempts === stored.attempts;
      if (isLeased) await change(attempt);
      return isLeased;
    });
  }

  #letterKey(id: string): string {
    return keyOf(deadLettersOf(this.name), id);
  }

  #now(): number {
    return Math.floor(this.#store.ports.clock.wallMs());
  }
}
