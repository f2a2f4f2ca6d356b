/** Measures a queue with a bounded number of reads. A stored count would cost each job two more writes. */
import { randomBelow } from '../base/ports.ts';
import { dueAtIn, jobKey, type Range, shardCount, shardPrefixOf } from '../format/keys.ts';
import { allRows, readPage } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import type { Floors } from './floors.ts';
import type { StoredJob } from './stored.ts';

export interface QueueStats {
  /** The number of jobs that wait, are delayed or run. It is exact up to 1000, and an estimate above. */
  readonly depth: number;
  /** How long the oldest job that no worker runs has been due, in milliseconds; 0 if there is none. */
  readonly oldestDueMs: number;
}

/** The number of jobs that are read from every shard at first. */
const firstKeys = 64;
/**
 * Longer shards are counted exactly until this many jobs are counted in total. The sizes of the other shards are
 * estimated from these counts, because all shards fill evenly.
 */
const sampleSize = 1000;
const pageSize = 500;
/** A long shard is split into up to 2^3 spans of time, and is read at the ends of each. */
const splits = 3;

export async function statsOf(store: Store, queue: string, floors: Floors): Promise<QueueStats> {
  const now = Math.floor(store.ports.clock.wallMs());
  const shards = await Promise.all(
    Array.from({ length: shardCount }, async (_, number) => {
      const shard = new Shard(store, queue, number, await floors.get(number));
      const { length } = await shard.keys(shard.all, firstKeys);
      return { shard, length, oldest: length === 0 ? now : await shard.oldestDue(now) };
    }),
  );
  const long = shards.filter(({ length }) => length === firstKeys);
  let [counted, sum] = [0, 0];
  for (const start = randomBelow(store.ports, long.length); counted < long.length && sum <= sampleSize; counted += 1) {
    const { shard } = long[(start + counted) % long.length] ?? {};
    sum += (await shard?.count(shard.all, splits)) ?? 0;
  }
  const short = shards.reduce((total, { length }) => total + (length < firstKeys ? length : 0), 0);
  return {
    depth: short + Math.round((sum * long.length) / Math.max(1, counted)),
    oldestDueMs: now - Math.min(...shards.map(({ oldest }) => oldest)),
  };
}

class Shard {
  /** Begins at the floor, below which there are only tombstones. */
  readonly all: Range<string>;
  readonly #store: Store;
  readonly #prefix: string;
  readonly #keyAt: (time: number) => string;

  constructor(store: Store, queue: string, number: number, floor: number) {
    this.#store = store;
    this.#prefix = shardPrefixOf(queue, number);
    this.#keyAt = (time) => jobKey(queue, number, time);
    this.all = { gte: this.#keyAt(floor) };
  }

  async keys(range: Range<string>, limit: number, order?: 'descending'): Promise<string[]> {
    const bounds = { prefix: this.#prefix, range, values: false };
    return (await readPage(this.#store, bounds, { limit, order }, (rows) => rows.map(({ key }) => key))).items;
  }

  /** Returns when the first job without a lease became due, or `now`. */
  async oldestDue(now: number): Promise<number> {
    const bounds = { prefix: this.#prefix, range: { ...this.all, lt: this.#keyAt(now) } };
    for await (const rows of allRows(this.#store, bounds, 8)) {
      const free = rows.find(({ value }) => (value as StoredJob).leasedUntil <= now);
      if (free !== undefined) return dueAtIn(free.key);
    }
    return now;
  }

  /** Reads both ends of the range, and assumes that the jobs between them are as dense as those at the ends. */
  async count(range: Range<string>, splitsLeft: number): Promise<number> {
    const { gt: _, gte: __, ...upper } = range;
    const head = await this.keys(range, pageSize);
    const gt = head[pageSize - 1];
    const tail = gt === undefined ? [] : await this.keys({ ...upper, gt }, pageSize, 'descending');
    const [lt, read] = [tail[pageSize - 1], head.length + tail.length];
    if (gt === undefined || lt === undefined) return read;
    const [from, to] = [dueAtIn(gt), dueAtIn(lt)];
    if (splitsLeft === 0) {
      const readMs = from - dueAtIn(head[0] ?? gt) + dueAtIn(tail[0] ?? lt) - to;
      return read + (read * (to - from)) / Math.max(1, readMs);
    }
    const middle = this.#keyAt(Math.ceil((from + to) / 2));
    const halves =
      from === to
        ? [{ gt, lt }]
        : [
            { gt, lt: middle },
            { gte: middle, lt },
          ];
    const counts = await Promise.all(halves.map((half) => this.count(half, splitsLeft - 1)));
    return counts.reduce((total, count) => total + count, read);
  }
}
