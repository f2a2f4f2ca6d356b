/**
 * Finds a job by its id. A job that is `named` has a reservation, which says where the job is. Any other job is where it
 * was enqueued, and its id has its due time and its shard; if it moves, it gets a pointer.
 * Stored jobs of release 0.4.0 follow none of these rules, so only a scan finds them.
 */
import { newId, timeInId } from '../base/ids.ts';
import { idOfJob, jobKey, keyOf, pointersOf, shardCount, shardPrefixOf } from '../format/keys.ts';
import type { Attempt } from '../store/attempt.ts';
import type { CatalogState } from '../store/catalog.ts';
import { allRows } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import type { Floors } from './floors.ts';
import type { Located, StoredJob } from './stored.ts';

export interface Place {
  readonly shard: number;
  /** In milliseconds since 1970. */
  readonly dueAt: number;
}

/** For a job of release 0.4.0 it is `true`, or a place that the job has left. */
type Reservation = Place | true;

/**
 * A scan can miss a job that moves during the scan. So a reservation counts as having no job, as can happen after an
 * import, only after this many scans.
 */
const maxScans = 3;

export class Directory {
  readonly #store: Store;
  readonly #queue: string;
  readonly #floors: Floors;

  constructor(store: Store, queue: string, floors: Floors) {
    this.#store = store;
    this.#queue = queue;
    this.#floors = floors;
  }

  /** Returns an id for a job that needs no reservation. */
  newId(shard: number, delayMs: number): string {
    return newId(this.#store.ports, delayMs).slice(0, -1) + shard.toString(16);
  }

  /** Returns where the job with an id of {@link newId} is enqueued, or undefined for any other id. */
  placeIn(id: string): Place | undefined {
    const dueAt = timeInId(id);
    return dueAt === undefined ? undefined : { shard: parseInt(id.slice(-1), 16), dueAt };
  }

  async isReserved(attempt: Attempt, id: string): Promise<boolean> {
    return (await attempt.read(keyOf(this.#queue, id))) !== undefined;
  }

  /**
   * Returns true if a job with this id waits or runs. A job without a reservation never returns once it is gone, so
   * the commit need not check its absence. An id that only looks generated, such as that of a record, therefore costs
   * no scan and none of the transaction's keys.
   */
  async isTaken(attempt: Attempt, id: string): Promise<boolean> {
    if (await this.isReserved(attempt, id)) return true;
    const first = this.placeIn(id);
    if (first === undefined) return false;
    // Read the job's first key before its pointer, so that a job that moves between the two reads is still found.
    for (const key of [jobKey(this.#queue, first.shard, first.dueAt, id), keyOf(pointersOf(this.#queue), id)]) {
      const mayExist = attempt.writeTo(key) !== undefined || (await this.#store.keyspace.has(key));
      if (mayExist) return (await this.find(attempt, id)) !== undefined;
    }
    return false;
  }

  reserve(attempt: Attempt, id: string, place: Place): void {
    attempt.set(keyOf(this.#queue, id), place satisfies Reservation);
  }

  release(attempt: Attempt, id: string): void {
    attempt.delete(keyOf(this.#queue, id));
  }

  point(attempt: Attempt, id: string, place: Place): void {
    attempt.set(keyOf(pointersOf(this.#queue), id), place);
  }

  removePointer(attempt: Attempt, id: string): void {
    attempt.delete(keyOf(pointersOf(this.#queue), id));
  }

  /** Returns true if the queue can have no jobs of release 0.4.0. */
  #isTracked({ parts }: CatalogState): boolean {
    const part = parts[this.#queue];
    return part?.kind === 'queue' && part.tracked === true;
  }

  /**
   * The commit checks the job, and its reservation or pointer. If two jobs have the same id, this returns the one with
   * a reservation.
   */
  async find(attempt: Attempt, id: string): Promise<Located | undefined> {
    const at = async (key: string | undefined): Promise<Located | undefined> => {
      const found = key === undefined ? undefined : await attempt.read(key);
      return key === undefined || found === undefined ? undefined : { key, stored: found.value as StoredJob };
    };
    const reservation = (await attempt.read(keyOf(this.#queue, id)))?.value as Reservation | undefined;
    const atPlace = (place: Place | undefined): Promise<Located | undefined> =>
      at(place && jobKey(this.#queue, place.shard, place.dueAt, id));
    let job: Located | undefined;
    if (reservation === undefined) {
      const first = this.placeIn(id);
      if (first === undefined) return undefined;
      const pointer = (await attempt.read(keyOf(pointersOf(this.#queue), id)))?.value as Place | undefined;
      job = await atPlace(pointer ?? first);
      if (job !== undefined || this.#isTracked(attempt.catalog())) return job;
    } else if (reservation !== true) {
      job = await atPlace(reservation);
      // If the job has moved or ended since the reservation was read, the transaction runs again anyway.
      if (job !== undefined || (await attempt.checkReads()) !== undefined) return job;
    }
    for (let scans = 0; job === undefined && scans < maxScans; scans += 1) job = await at(await this.#scanFor(id));
    return job;
  }

  async #scanFor(id: string): Promise<string | undefined> {
    let found: string | undefined;
    const scan = async (shard: number): Promise<void> => {
      const range = { gte: jobKey(this.#queue, shard, await this.#floors.get(shard)) };
      const bounds = { prefix: shardPrefixOf(this.#queue, shard), range, values: false };
      for await (const rows of allRows(this.#store, bounds, 1000)) {
        found ??= rows.find(({ key }) => idOfJob(key) === id)?.key;
        if (found !== undefined) return;
      }
    };
    await Promise.all(Array.from({ length: shardCount }, (_, shard) => scan(shard)));
    return found;
  }
}
