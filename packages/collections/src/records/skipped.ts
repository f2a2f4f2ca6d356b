/** Collects the unreadable records that a page leaves out, so that one of them does not hide its neighbours. */
import { CollectionError, isCollectionError, messageOf, quote } from '../base/errors.ts';
import type { Page } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import type { Table } from './table.ts';
import type { RecordPage } from './types.ts';

export class Skipped {
  readonly #store: Store;
  readonly #collection: string;
  readonly #ids: string[] = [];

  constructor(store: Store, { name }: Table) {
    this.#store = store;
    this.#collection = name;
  }

  /** Reports the record, and returns no items. @throws CollectionError OUTDATED, which is no fault of the record */
  add(id: string, cause: unknown): [] {
    if (isCollectionError(cause, 'OUTDATED')) throw cause;
    const collection = this.#collection;
    const message = `a page of ${collection} has left out record ${quote(id)}: ${messageOf(cause)}`;
    this.#store.report(new CollectionError('SCHEMA', message, { collection, id, cause }));
    this.#ids.push(id);
    return [];
  }

  in<Item>(page: Page<Item>): RecordPage<Item> {
    return this.#ids.length === 0 ? page : { ...page, unreadable: this.#ids };
  }
}
