/** Handles the unreadable records of a query. A page names them in its result. A list or a feed has no result, so by default it throws. */
import { checkType } from '../base/checks.ts';
import { CollectionError, isCollectionError, messageOf, quote } from '../base/errors.ts';
import type { Page } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import type { Table } from './table.ts';
import type { ListOptions, RecordPage } from './types.ts';

export class Skipped {
  readonly #onRecord: (id: string, cause: unknown) => void;
  readonly #ids: string[] = [];

  private constructor(onRecord: (id: string, cause: unknown) => void) {
    this.#onRecord = onRecord;
  }

  static ofPage(store: Store, { name }: Table): Skipped {
    return new Skipped((id, cause) => store.report(errorOf(`a page of ${name} has left out`, name, id, cause)));
  }

  /** Returns a function that makes the handler of each page. @throws CollectionError INVALID_ARGUMENT */
  static ofIterator(
    call: 'a list' | 'a feed',
    { name }: Table,
    onUnreadable: ListOptions['onUnreadable'],
  ): () => Skipped {
    if (onUnreadable !== undefined) checkType('onUnreadable', onUnreadable, 'function');
    const onRecord = (id: string, cause: unknown): void => {
      if (onUnreadable !== undefined) return onUnreadable(errorOf(`${call} of ${name} has left out`, name, id, cause));
      throw errorOf(`without the option onUnreadable, ${call} of ${name} cannot skip`, name, id, cause);
    };
    return () => new Skipped(onRecord);
  }

  /** Returns no items. @throws CollectionError SCHEMA; OUTDATED, which is no fault of the record */
  add(id: string, cause: unknown): [] {
    if (isCollectionError(cause, 'OUTDATED')) throw cause;
    this.#onRecord(id, cause);
    this.#ids.push(id);
    return [];
  }

  in<Item>(page: Page<Item>): RecordPage<Item> {
    return this.#ids.length === 0 ? page : { ...page, unreadable: this.#ids };
  }
}

function errorOf(event: string, collection: string, id: string, cause: unknown): CollectionError {
  const issues = cause instanceof CollectionError ? cause.issues : undefined;
  const message = `${event} record ${quote(id)}: ${messageOf(cause)}`;
  return new CollectionError('SCHEMA', message, { collection, id, cause, ...(issues && { issues }) });
}
