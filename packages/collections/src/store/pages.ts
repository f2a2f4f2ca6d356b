/** Lists keys in pages. */
import type { ScanBounds } from '@kv/client-sdk';
import { checkInteger, checkOptions, checkType } from '../base/checks.ts';
import type { Store } from './store.ts';

export interface PageOptions {
  /** Default: ascending. */
  readonly order?: 'ascending' | 'descending' | undefined;
  /** The most items, 1 to 1000. Default 100. */
  readonly limit?: number | undefined;
  /** The cursor of the previous page of the same query. Default: from the beginning. */
  readonly cursor?: string | undefined;
}

export interface Page<Item> {
  readonly items: Item[];
  /** Leads to the next page, which may be empty. Undefined at the end. */
  readonly cursor: string | undefined;
}

export interface Row {
  readonly key: string;
  readonly value: unknown;
  readonly version: string;
  readonly expiresAt?: number | undefined;
}

/**
 * Returns a full page, unless the keys end first.
 * @param itemsOf returns at most one item for each row
 */
export async function readPage<Item>(
  { keyspace }: Store,
  bounds: ScanBounds,
  options: PageOptions,
  itemsOf: (rows: Row[]) => Item[] | Promise<Item[]>,
): Promise<Page<Item>> {
  checkOptions(options, ['order', 'limit', 'cursor']);
  const { order = 'ascending', limit = 100 } = options;
  checkInteger('limit', limit, 1, 1000);
  const items: Item[] = [];
  // `URLSearchParams.get` returns null for the first page.
  let cursor = options.cursor ?? undefined;
  checkType('cursor', cursor ?? '', 'string');
  do {
    const page = await keyspace.scanPage({ ...bounds, order, cursor, limit: limit - items.length });
    const rows = page.entries.map(({ key, value, version, expiresAt }) => ({
      key: String(key),
      value,
      version,
      expiresAt,
    }));
    items.push(...(await itemsOf(rows)));
    cursor = page.cursor;
  } while (cursor !== undefined && items.length < limit);
  return { items, cursor };
}

/** Iterates over the items of each page. */
async function* allPages<Item>(
  read: (cursor: string | undefined) => Promise<Page<Item>>,
): AsyncGenerator<Item[], void> {
  let cursor: string | undefined;
  do {
    const page = await read(cursor);
    yield page.items;
    cursor = page.cursor;
  } while (cursor !== undefined);
}

export async function* allItems<Item>(
  read: (cursor: string | undefined) => Promise<Page<Item>>,
): AsyncGenerator<Item, void> {
  for await (const items of allPages(read)) yield* items;
}

/** Iterates over the rows of each page, in ascending order. */
export function allRows(store: Store, bounds: ScanBounds, limit?: number): AsyncGenerator<Row[], void> {
  return allPages((cursor) => readPage(store, bounds, { cursor, limit }, (rows) => rows));
}
