/**
 * Gathers the reads of single keys that one connection starts together, as a pipeline does. A batch costs one message to each
 * owner. It is not atomic: each key has the guarantee of a get, and a key that the batch cannot serve is left to a get.
 */
import { type GetBatchResult, RequestError } from '@kv/cluster-node';
import type { RequestOptions } from '@kv/resp';
import { retry } from './retries.ts';

/** @param maxWaitMs the time that the batch may wait for a busy node */
type GetBatch = (keys: readonly Uint8Array[], options: RequestOptions, maxWaitMs?: number) => Promise<GetBatchResult>;

interface Batch {
  /** The options of the first read in the batch. */
  readonly options: RequestOptions;
  readonly keys: Uint8Array[];
  readonly results: Promise<GetBatchResult>;
}

/** An owner reads this many keys of a batch at once, so a larger batch would wait for its disk several times. */
const maxKeys = 16;
/** A batch that serves few keys only adds work, as with large values or slow disks. The reads then stay single for this long. */
const pauseMs = 1000;

export class GatheredReads {
  readonly #getBatch: GetBatch;
  /** The batch that still accepts keys: it has not begun, and is not full. */
  #open: Batch | undefined;
  #pausedUntil = Number.NEGATIVE_INFINITY;

  constructor(getBatch: GetBatch) {
    this.#getBatch = getBatch;
  }

  /**
   * Rejects with a ReplyError if the node stays busy.
   * @param take receives `undefined` if the caller must read the key with a single get
   */
  read<Result>(
    key: Uint8Array,
    options: RequestOptions,
    take: (result: GetBatchResult[number]) => Result | Promise<Result>,
  ): Promise<Result> {
    if (this.#open === undefined || this.#open.options.tenant !== options.tenant) {
      const keys: Uint8Array[] = [];
      this.#open = { options, keys, results: Promise.resolve().then(() => this.#begin(keys, options)) };
    }
    const { keys, results } = this.#open;
    const index = keys.push(key) - 1;
    if (keys.length === maxKeys) this.#open = undefined;
    return results.then((all) => take(all[index]));
  }

  #begin(keys: readonly Uint8Array[], options: RequestOptions): Promise<GetBatchResult> | GetBatchResult {
    if (this.#open?.keys === keys) this.#open = undefined;
    if (keys.length === 1 || performance.now() < this.#pausedUntil) return [];
    const judge = (results: GetBatchResult): GetBatchResult => {
      const served = results.filter((result) => result !== undefined).length;
      if (served < keys.length / 2) this.#pausedUntil = performance.now() + pauseMs;
      return results;
    };
    return retry((maxWaitMs) => this.#getBatch(keys, options, maxWaitMs).then(judge, leaveToGets), options);
  }
}

/** Falls back to single gets, because a refusal other than `BUSY` may concern only one of the keys. */
function leaveToGets(error: unknown): GetBatchResult {
  if (error instanceof RequestError && error.code !== 'BUSY') return [];
  throw error;
}
