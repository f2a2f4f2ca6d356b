/** The listing of entries, which is all that an exchange needs from a store. */

export interface Entry {
  readonly key: Uint8Array;
  /** Opaque here: equal bytes are the same version. */
  readonly version: Uint8Array;
}

export interface Query {
  /** True for the requested keys. */
  readonly includes: (key: Uint8Array) => boolean;
  /** The listing starts after this key in byte order; if `undefined`, at the first key. */
  readonly after: Uint8Array | undefined;
  /** The listing ends with this key; if `undefined`, with the last key. */
  readonly through: Uint8Array | undefined;
  /** The maximum number of entries. */
  readonly limit: number;
}

export interface Listing {
  /** In byte order of their keys. */
  readonly entries: readonly Entry[];
  /**
   * Every requested key up to this one is listed, and more may follow; `undefined` if the listing is complete. A source
   * may end a listing anywhere, for example after it has skipped too many keys that were not requested.
   */
  readonly through: Uint8Array | undefined;
}

export type ListEntries = (query: Query) => Listing;

/** Negative if `a` sorts before `b`. A prefix sorts before its extensions. */
export function compareKeys(a: Uint8Array, b: Uint8Array): number {
  const shared = Math.min(a.length, b.length);
  for (let i = 0; i < shared; i += 1) {
    const difference = (a[i] as number) - (b[i] as number);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

export interface ListingLimits {
  /** The maximum number of keys to examine, requested or not; default 10 000. */
  readonly looks?: number;
}

/** Answers a query from entries in byte order. They may start with the first entry after `after`. */
export function listFrom(entries: Iterable<Entry>, query: Query, { looks = 10_000 }: ListingLimits = {}): Listing {
  const found: Entry[] = [];
  let looked = 0;
  for (const entry of entries) {
    if (query.after !== undefined && compareKeys(entry.key, query.after) <= 0) continue;
    if (query.through !== undefined && compareKeys(entry.key, query.through) > 0) break;
    looked += 1;
    if (query.includes(entry.key)) found.push(entry);
    if (found.length >= query.limit || looked >= looks) return { entries: found, through: entry.key };
  }
  return { entries: found, through: undefined };
}
