/**
 * Iterates over a scan entry by entry, and prefetches the next page. It implements the async generator interface by
 * hand, because a generator function costs four times as much per entry.
 */
import { atCaller } from '../values/errors.ts';
import { wrongNumber, wrongType } from '../values/option-names.ts';
import type { ScanEntry, ScanOptions, ScanPage } from './scan.ts';

/** The size of the first page: enough for a reader that wants a few keys, and small enough to waste little. */
const firstPageEntries = 100;
/** The size of later pages. They are large, because a reader that finishes one page usually wants all pages. */
const laterPageEntries = 1024;

/** Entries are decoded in groups of this size, so that the request for the next page is sent before all are decoded. */
const entriesAtOnce = 64;

type Entries<Value> = readonly ScanEntry<Value>[];
type Step<Value> = IteratorResult<ScanEntry<Value>, void>;

/** A page whose entries are not decoded yet. */
export interface FetchedPage<Value> extends Pick<ScanPage<Value>, 'cursor'> {
  /** The number of entries. */
  readonly count: number;
  /** Decodes a slice of the entries, and leaves out those that `onUnreadable` handled. */
  entries(from: number, to: number): Promise<Entries<Value>>;
}

async function* piecesOf<Value>(
  fetch: (limit: number, cursor: string | undefined) => Promise<FetchedPage<Value>>,
  options: Pick<ScanOptions, 'limit' | 'pageSize'>,
): AsyncGenerator<Entries<Value>, void, undefined> {
  let found = 0;
  const left = countOf(options.limit) ?? Infinity;
  if (left < 0) throw wrongNumber('limit must be at least 0, or be left out to scan all keys', left, 'INVALID_LIMIT');
  const pageSize = countOf(options.pageSize);
  let next = left === 0 ? undefined : fetch(Math.min(pageSize ?? firstPageEntries, left), undefined);
  while (next !== undefined) {
    const page = await next;
    const { cursor, count } = page;
    const ask = (has: number): Promise<FetchedPage<Value>> | undefined =>
      cursor === undefined || has >= left
        ? undefined
        : fetch(Math.min(pageSize ?? (has > 0 ? laterPageEntries : firstPageEntries), left - has), cursor);
    const ahead = found > 0 ? ask(found + count) : undefined;
    // Avoids an unhandled rejection. A reader that continues to this page still gets the error.
    ahead?.catch(() => undefined);
    for (let at = 0; at < count; at += entriesAtOnce) {
      const entries = await page.entries(at, at + entriesAtOnce);
      found += entries.length;
      yield entries;
    }
    next = ahead ?? ask(found);
  }
}

export class ScanWalk<Value> implements AsyncGenerator<ScanEntry<Value>, void, undefined> {
  readonly #pieces: AsyncGenerator<Entries<Value>, void, undefined>;
  #entries: Entries<Value> = [];
  #at = 0;
  /** Settles when all earlier calls have settled. While it is set, `next` must queue behind it. */
  #before: Promise<unknown> | undefined;

  /** @param fetch fetches a page of at most `limit` entries */
  constructor(...[fetch, options]: Parameters<typeof piecesOf<Value>>) {
    this.#pieces = piecesOf(fetch, options);
  }

  next(): Promise<Step<Value>> {
    const value = this.#before === undefined ? this.#entries[this.#at] : undefined;
    if (value === undefined) return this.#inOrder(() => this.#step());
    this.#at += 1;
    return Promise.resolve({ done: false, value });
  }

  return(): Promise<Step<Value>> {
    return this.#inOrder(async () => {
      this.#entries = [];
      await this.#pieces.return();
      return { done: true, value: undefined };
    });
  }

  async throw(error: unknown): Promise<Step<Value>> {
    await this.return();
    throw error;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  async #step(): Promise<Step<Value>> {
    while (this.#at >= this.#entries.length) {
      const piece = await this.#pieces.next();
      if (piece.done === true) return piece;
      this.#entries = piece.value;
      this.#at = 0;
    }
    const value = this.#entries[this.#at] as ScanEntry<Value>;
    this.#at += 1;
    return { done: false, value };
  }

  async #inOrder(run: () => Promise<Step<Value>>): Promise<Step<Value>> {
    const before = this.#before;
    const step = before === undefined ? run() : before.then(run);
    const settled = step.then(
      () => undefined,
      () => undefined,
    );
    this.#before = settled;
    try {
      return await step;
    } catch (error) {
      throw atCaller(error);
    } finally {
      if (this.#before === settled) this.#before = undefined;
    }
  }
}

/** Converts a count, also in the forms that `URLSearchParams.get` returns: text, or null for the default. */
function countOf(given: unknown): number | undefined {
  if (given === undefined || given === null) return undefined;
  if (typeof given === 'number' || typeof given === 'string') return Number(given);
  throw wrongType('limit and pageSize must be numbers', given, 'INVALID_LIMIT');
}
