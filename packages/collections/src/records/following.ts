/** Follows one record or all records of a collection. The client does the work, and this module decodes the records. */
import type { KvError } from '@kv/client-sdk';
import { checkOptions, checkOptionsType } from '../base/checks.ts';
import { idIn, keyOf, prefixOf } from '../format/keys.ts';
import type { Store } from '../store/store.ts';
import type { Item } from './declaration.ts';
import { Skipped } from './skipped.ts';
import type { Table } from './table.ts';
import type { ChangesOptions, RecordChange } from './types.ts';

export function watch(
  { keyspace }: Store,
  table: Table,
  id: string,
  options: Pick<ChangesOptions, 'signal'>,
): AsyncGenerator<Item | undefined, void> {
  checkOptionsType(options);
  return converted(keyspace.watch(keyOf(table.name, id), options), async (entry) => [
    entry.found ? await table.decode(id, entry.value) : undefined,
  ]);
}

export function changes(
  { keyspace }: Store,
  table: Table,
  given: ChangesOptions,
): AsyncGenerator<RecordChange<Item>, void> {
  checkOptions(given, ['cursor', 'segment', 'start', 'signal', 'onCursor', 'onUnreadable']);
  const skipped = Skipped.ofIterator('a feed', table, given.onUnreadable);
  const onUnreadable = (error: KvError): void => void skipped().add(idIn(String(error.key)), error);
  const feed = keyspace.changes({ ...given, prefix: prefixOf(table.name), onUnreadable });
  return converted(feed, async (change): Promise<RecordChange<Item>[]> => {
    const { cursor } = change;
    if (change.type !== 'set' && change.type !== 'delete') return [{ type: change.type, cursor }];
    const id = idIn(String(change.key));
    if (change.type === 'delete') return [{ type: 'delete', id, cursor }];
    try {
      return [{ type: 'set', id, record: await table.decode(id, change.value), cursor }];
    } catch (error) {
      skipped().add(id, error);
      // The client counts this cursor as delivered, and would not pass it to `onCursor`.
      if (given.onCursor) await given.onCursor(cursor);
      return [];
    }
  });
}

function converted<From, To>(
  source: AsyncGenerator<From, void>,
  convert: (each: From) => Promise<To[]>,
): AsyncGenerator<To, void> {
  const results = (async function* () {
    for await (const each of source) yield* await convert(each);
  })();
  // End the source first. Otherwise `return` would wait for its next item, which may never come.
  const finish = results.return.bind(results);
  results.return = (value) => source.return().then(() => finish(value));
  return results;
}
