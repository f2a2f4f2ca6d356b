/**
 * Goes through a scan entry by entry. It is an async generator to whoever reads it, but has some entries at hand: one that
 * is written as a function costs four times as much for each. While a page is read, the next one is on its way.
 */
import { atCaller } from './errors.ts';
import type { ScanEntry, ScanOptions, ScanPage } from './scan.ts';

/** Enough for whoever wants a few keys, and little to throw away. */
const firstPageEntries = 100;
/** A reader who has read one page to its end mostly wants all pages. */
const laterPageEntries = 1024;

/** So many are made at once of what came: the question for the next page leaves before all are. */
const entriesAtOnce = 64;

type Entries<Value> = readonly ScanEntry<Value>[];
type Step<Value> = IteratorResult<ScanEntry<Value>, void>;

/** A page as it came. */
export interface FetchedPage<Value> extends Pick<ScanPage<Value>, 'cursor'> {
  /** How many entries came. */
  readonly count: number;
  /** Makes some of them, without those that cannot be read. */
  entries(from: number, to: number): Promise<Entries<Value>>;
}

async function* piecesOf<Value>(
  fetch: (limit: number, cursor: string | undefined) => Promise<FetchedPage<Value>>,
  { limit: left = Number.POSITIVE_INFINITY, pageSize }: Pick<ScanOptions, 'limit' | 'pageSize'>,
): AsyncGenerator<Entries<Value>, void, undefined> {
  let found = 0;
  let next = left <= 0 ? undefined : fetch(Math.min(pageSize ?? firstPageEntries, left), undefined);
  while (next !== undefined) {
    const page = await next;
    const { cursor, count } = page;
    const ask = (has: number): Promise<FetchedPage<Value>> | undefined =>
      cursor === undefined || has >= left
        ? undefined
        : fetch(Math.min(pageSize ?? (has > 0 ? laterPageEntries : firstPageEntries), left - has), cursor);
    const ahead = found > 0 ? ask(found + count) : undefined;
    // A reader who continues gets the error.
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
  /** Settles when the calls before have: as long as there is one, nothing is at hand. */
  #before: Promise<unknown> | undefined;

  /** @param fetch a page, of so many entries at most */
  constructor(...[fetch, options]: Parameters<typeof piecesOf<Value>>) {
    this.#pieces = piecesOf(fetch, options);
  }

  next(): Promise<Step<Value>> {
    const value = this.#before === undefined ? this.#entries[this.#at] : undefined;
    if (value === undefined) return this.#inTurn(() => this.#step());
    this.#at += 1;
    return Promise.resolve({ done: false, value });
  }

  return(): Promise<Step<Value>> {
    return this.#inTurn(async () => {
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

  async #inTurn(run: () => Promise<Step<Value>>): Promise<Step<Value>> {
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
