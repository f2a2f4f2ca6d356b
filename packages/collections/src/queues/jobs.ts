/**
 * The stored jobs of one queue, and their changes. The key of a job sorts by the time when it is due. A lease changes
 * only its value. A change that creates a key also writes the signal of its shard, which idle workers watch: see floors.ts.
 */
import type { StandardSchema } from '@kv/client-sdk';
import { fitsInto } from '../base/checks.ts';
import { CollectionError, isKvError, messageOf, quote } from '../base/errors.ts';
import { newId } from '../base/ids.ts';
import { validate } from '../base/schema.ts';
import { deadLettersOf, dueAtIn, jobKey, keyOf, prefixOf, shardCount } from '../format/keys.ts';
import { checkDefaults, storedForm } from '../format/stored-form.ts';
import { fromJson } from '../format/values.ts';
import type { Attempt } from '../store/attempt.ts';
import { type Page, type PageOptions, readPage } from '../store/pages.ts';
import type { AwaitSchema } from '../store/schema-limit.ts';
import type { Store } from '../store/store.ts';
import { transact } from '../store/transact.ts';
import { Directory, type Place } from './directory.ts';
import { Floors } from './floors.ts';
import type { Located, Placed, StoredJob, StoredLetter } from './stored.ts';

/** A job that waits or runs. */
export interface QueuedJob<Job> {
  readonly id: string;
  readonly job: Job;
  /** A job that is delayed is `waiting` too. */
  readonly state: 'waiting' | 'running';
  readonly dueAt: Date;
  /** How often it has begun to run. */
  readonly attempts: number;
}

/** A checked call of `enqueue`. */
export interface NewJob extends Pick<StoredJob, 'id' | 'named'> {
  /** In the JSON form that `toJson` returns. */
  readonly input: unknown;
  readonly delayMs: number;
  readonly replace: boolean;
  /** True if the handler of the job with this id makes the call. */
  readonly isFromOwnHandler: boolean;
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

const unstarted = { attempts: 0, failures: 0, leasedUntil: 0 };
const maxErrorLength = 1000;
/** The largest job. It leaves space in an atomic change for the keys and the error that a worker adds when the job fails. */
const maxJobBytes = 1_000_000;

export class Jobs<Job> {
  readonly name: string;
  readonly floors: Floors;
  readonly #directory: Directory;
  readonly #store: Store;
  readonly #schema: StandardSchema<unknown, Job>;

  constructor(store: Store, name: string, schema: StandardSchema<unknown, Job>) {
    this.name = name;
    this.floors = new Floors(store, name);
    this.#directory = new Directory(store, name, this.floors);
    this.#store = store;
    this.#schema = schema;
  }

  newId(attempt: Attempt, delayMs: number): string {
    return this.#directory.newId(attempt.lane % shardCount, delayMs);
  }

  /**
   * A generated id has no reservation. So the handler of a job with such an id can enqueue one more job under that id,
   * as its next step.
   * @throws CollectionError SCHEMA, TOO_LARGE
   */
  async enqueue(attempt: Attempt, request: NewJob, awaitSchema: AwaitSchema): Promise<void> {
    const { id, named, input, delayMs, replace, isFromOwnHandler } = request;
    const encoding = this.decode({ id, job: input }).then((output) => storedForm(this.#schema, input, output));
    const form = await awaitSchema(encoding);
    checkDefaults(form, `a job for ${this.name}`, { collection: this.name, id });
    const job = form.json;
    if (!fitsInto(maxJobBytes, JSON.stringify(job))) {
      const message = `a job for ${this.name} must have at most ${maxJobBytes} bytes`;
      throw new CollectionError('TOO_LARGE', message, { collection: this.name, id });
    }
    if (replace) await this.cancel(attempt, id);
    else if (named && (await this.#directory[isFromOwnHandler ? 'isReserved' : 'isTaken'](attempt, id))) return;
    const place = (named ? undefined : this.#directory.placeIn(id)) ?? this.#placeAfter(attempt, delayMs);
    await this.#put(attempt, { id, job, named, ...unstarted }, place);
  }

  /** @throws CollectionError SCHEMA */
  async get(attempt: Attempt, id: string): Promise<QueuedJob<Job> | undefined> {
    const found = await this.#directory.find(attempt, id);
    if (found === undefined) return undefined;
    const { attempts, leasedUntil } = found.stored;
    const state = leasedUntil > this.#now() ? 'running' : 'waiting';
    return { id, job: await this.decode(found.stored), state, dueAt: new Date(dueAtIn(found.key)), attempts };
  }

  /** Returns false if there is no such job. */
  async cancel(attempt: Attempt, id: string): Promise<boolean> {
    const found = await this.#directory.find(attempt, id);
    if (found !== undefined) this.#remove(attempt, found);
    if (await this.#directory.isReserved(attempt, id)) this.#directory.release(attempt, id);
    return found !== undefined;
  }

  /** @throws CollectionError SCHEMA */
  decode({ id, job }: Pick<StoredJob, 'id' | 'job'>): Promise<Job> {
    return validate(this.#schema, fromJson(job), `a job for ${this.name}`, { collection: this.name, id });
  }

  /** Returns the leased job, or undefined if its key no longer has this version. */
  async lease({ key, stored, version }: Placed, leasedUntil: number): Promise<Placed | undefined> {
    const leased = {
      ...stored,
      attempts: stored.attempts + 1,
      leasedUntil,
      token: stored.token ?? newId(this.#store.ports),
    };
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

  /**
   * Removes the job. It does so even if the lease is lost and another worker is running the job, has postponed it, or
   * has made it a dead letter.
   */
  async finish(leased: Placed): Promise<void> {
    const { id, named, moved = false, token } = leased.stored;
    try {
      // Most jobs have one key, and end before their lease is renewed.
      if (!named && !moved) return void (await this.#store.keyspace.delete(leased.key, { ifMatch: leased.version }));
    } catch (error) {
      if (!isKvError(error, 'CONFLICT')) throw error;
    }
    await transact(this.#store, async (attempt) => {
      const present = (await attempt.read(leased.key))?.value as StoredJob | undefined;
      const found = present ? { key: leased.key, stored: present } : await this.#directory.find(attempt, id);
      if (found !== undefined && found.stored.token === token) return this.#remove(attempt, found);
      const letter = (await attempt.read(this.#letterKey(id)))?.value as StoredLetter | undefined;
      if (letter?.token === token) attempt.delete(this.#letterKey(id));
    });
  }

  /** Ends the lease, and makes the job due after the delay. */
  postpone(leased: Placed, failures: number, delayMs: number): Promise<boolean> {
    return this.#endLease(leased, { ...leased.stored, failures }, delayMs);
  }

  /** Ends the lease of a job whose handler has not begun. It does not count as an attempt. */
  giveBack(leased: Placed): Promise<boolean> {
    return this.#endLease(leased, { ...leased.stored, attempts: leased.stored.attempts - 1 }, 0);
  }

  /** Makes the job a dead letter. */
  giveUp(leased: Placed, cause: unknown): Promise<boolean> {
    const { id, job, named, attempts, token } = leased.stored;
    const [error, failedAt] = [messageOf(cause).slice(0, maxErrorLength), this.#now()];
    return this.#whileLeased(leased, (attempt) => {
      this.#remove(attempt, leased);
      attempt.set(this.#letterKey(id), { id, job, named, attempts, token, error, failedAt } satisfies StoredLetter);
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
      if (await this.#directory.isTaken(attempt, id)) {
        const message = `${collection} has another job ${quote(id)}: retry the dead letter later, or discard it`;
        throw new CollectionError('DUPLICATE', message, { collection, id });
      }
      attempt.delete(this.#letterKey(id));
      // A generated id gets a reservation too, so that a concurrent `enqueue` of this id conflicts with the retry.
      await this.#move(attempt, { id, job: letter.job, named: true, ...unstarted }, 0);
    });
  }

  async discard(id: string): Promise<void> {
    await this.#store.keyspace.delete(this.#letterKey(id));
  }

  #placeAfter({ lane }: Attempt, delayMs: number): Place {
    return { shard: lane % shardCount, dueAt: this.#now() + delayMs };
  }

  /** Moves a job, and adds a pointer if its id is generated. */
  #move(attempt: Attempt, stored: StoredJob, delayMs: number): Promise<void> {
    return this.#put(attempt, stored.named ? stored : { ...stored, moved: true }, this.#placeAfter(attempt, delayMs));
  }

  #put(attempt: Attempt, stored: StoredJob, place: Place): Promise<void> {
    attempt.set(jobKey(this.name, place.shard, place.dueAt, stored.id), stored);
    if (stored.named) this.#directory.reserve(attempt, stored.id, place);
    if (stored.moved === true) this.#directory.point(attempt, stored.id, place);
    return this.floors.admit(attempt, place.shard, place.dueAt);
  }

  #remove(attempt: Attempt, { key, stored }: Located): void {
    attempt.delete(key);
    if (stored.named) this.#directory.release(attempt, stored.id);
    if (stored.moved === true) this.#directory.removePointer(attempt, stored.id);
  }

  #endLease(leased: Placed, stored: StoredJob, delayMs: number): Promise<boolean> {
    return this.#whileLeased(leased, (attempt) => {
      attempt.delete(leased.key);
      return this.#move(attempt, { ...stored, leasedUntil: 0 }, delayMs);
    });
  }

  /** It reads the job first, so it is safe to repeat after an unknown outcome. Returns false if the lease is over. */
  #whileLeased({ key, stored }: Placed, change: (attempt: Attempt) => void | Promise<void>): Promise<boolean> {
    return transact(this.#store, async (attempt) => {
      const present = (await attempt.read(key))?.value as StoredJob | undefined;
      const isLeased = present?.attempts === stored.attempts && present.token === stored.token;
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
