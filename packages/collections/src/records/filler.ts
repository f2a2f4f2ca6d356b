/**
 * Brings the entries of all records up to the catalog, after an index was added or the version was raised. Every write
 * since that change keeps the new indexes itself, so one pass over the records completes them. The lock only avoids
 * double work: two passes at once are correct too.
 */
import { CollectionError, isCollectionError, isKvError, messageOf, quote } from '../base/errors.ts';
import { waitFor } from '../base/ports.ts';
import { fillKey, fillLockKey, idIn, prefixOf } from '../format/keys.ts';
import type { CatalogCollection, CatalogIndex } from '../store/catalog.ts';
import { allRows, type Row } from '../store/pages.ts';
import type { Store } from '../store/store.ts';
import { transact } from '../store/transact.ts';
import type { StoredRecord, Table } from './table.ts';
import { RecordWriter } from './writes.ts';

/** All records up to the key `after` follow this revision of the collection. */
interface Progress {
  readonly revision: number;
  readonly after: string;
}

/** Higher: an index is complete sooner. Lower: the pass takes less from other work. */
const concurrency = 8;
/** A pass ends when it has found this many records that it cannot index. */
const maxObstacles = 20;

export class Filler {
  readonly #store: Store;
  readonly #table: Table;
  #running: Promise<void> | undefined;
  #failure: unknown;

  constructor(store: Store, table: Table) {
    this.#store = store;
    this.#table = table;
    if (this.#pending() !== undefined)
      this.fill().catch((error: unknown) => store.closed.aborted || store.report(error));
  }

  /** Starts a pass unless one is running, and waits until nothing is left to fill. @throws CollectionError INDEX_NOT_READY */
  fill(): Promise<void> {
    return (this.#running ??= this.#persist().finally(() => (this.#running = undefined)));
  }

  async ended(): Promise<void> {
    await this.#running?.catch(() => undefined);
  }

  /** Returns an index once it is complete. @throws CollectionError INDEX_NOT_READY after the database's timeout, OUTDATED */
  async ready(index: string): Promise<CatalogIndex> {
    const { catalog, ports, timeoutMs } = this.#store;
    const known = this.#table.in(catalog.state).indexes[index];
    if (known?.ready === true) return known;
    await waitFor(ports, this.ended(), timeoutMs);
    const loaded = this.#table.in(await catalog.load()).indexes[index];
    if (loaded?.ready === true) return loaded;
    const { name: collection } = this.#table;
    const why = this.#failure === undefined ? 'it is still being filled' : messageOf(this.#failure);
    throw new CollectionError('INDEX_NOT_READY', `index ${index} of ${collection} is not ready: ${why}`, {
      collection,
      index,
    });
  }

  /** Returns the collection if this program should fill it. It does not if only other programs declare the new indexes. */
  #pending(): CatalogCollection | undefined {
    const { name, declared } = this.#table;
    const stored = this.#store.catalog.state.parts[name];
    if (stored?.kind !== 'collection' || stored.filled || stored.version !== declared.version) return undefined;
    const incomplete = Object.entries(stored.indexes).filter(([, { ready }]) => !ready);
    return incomplete.length === 0 || incomplete.some(([index]) => declared.indexes.has(index)) ? stored : undefined;
  }

  /** Repeats the pass after each transient failure. */
  async #persist(): Promise<void> {
    const { closed } = this.#store;
    this.#failure = await this.#store.persist(closed, async (): Promise<unknown> => {
      try {
        while (this.#pending() !== undefined && !closed.aborted) await this.#passUnderLock();
        return undefined;
      } catch (error) {
        if (isTransient(error)) throw error;
        return error;
      }
    });
    if (closed.aborted && this.#pending() !== undefined) {
      throw new CollectionError('INDEX_NOT_READY', 'the database was closed', { collection: this.#table.name });
    }
    if (this.#failure !== undefined) throw this.#failure as Error;
  }

  async #passUnderLock(): Promise<void> {
    const { keyspace, catalog, closed } = this.#store;
    const { name } = this.#table;
    const lock = await keyspace.lock(fillLockKey(name), { signal: closed });
    try {
      await catalog.load();
      const target = this.#pending();
      if (target === undefined || !(await this.#pass(target, lock.signal))) return;
      await catalog.change((parts) => {
        const stored = parts[name];
        if (stored?.kind !== 'collection' || stored.revision !== target.revision) return parts;
        const indexes = Object.entries(stored.indexes).map(
          ([index, each]) => [index, { ...each, ready: true }] as const,
        );
        return { ...parts, [name]: { ...stored, indexes: Object.fromEntries(indexes), filled: true } };
      });
    } finally {
      await lock.release();
    }
  }

  /** Returns false if it was interrupted. The progress stops before the first obstacle, so the next pass meets it again. */
  async #pass(target: CatalogCollection, lost: AbortSignal): Promise<boolean> {
    const { keyspace, closed } = this.#store;
    const { name: collection } = this.#table;
    const { revision } = target;
    const progress = (await keyspace.get(fillKey(collection))) as Progress | undefined;
    const range = { gt: progress?.revision === revision ? progress.after : undefined };
    const obstacles: string[] = [];
    for await (const rows of allRows(this.#store, { prefix: prefixOf(collection), range })) {
      for (let at = 0; at < rows.length && obstacles.length < maxObstacles; at += concurrency) {
        if (lost.aborted || closed.aborted) return false;
        const found = await Promise.all(rows.slice(at, at + concurrency).map((row) => this.#reindex(target, row)));
        obstacles.push(...found.filter((obstacle) => obstacle !== undefined));
      }
      if (obstacles.length >= maxObstacles) break;
      const after = rows.at(-1)?.key;
      if (obstacles.length > 0 || after === undefined) continue;
      await keyspace.set(fillKey(collection), { revision, after } satisfies Progress, { ttlMs: 0 });
    }
    if (obstacles.length === 0) return true;
    const message = `change or delete these records of ${collection}, and call ready() again:\n${obstacles.join('\n')}`;
    throw new CollectionError('INDEX_NOT_READY', message, { collection });
  }

  /** Returns why the record cannot be indexed, or undefined if it is. */
  async #reindex(target: CatalogCollection, { key, value }: Row): Promise<string | undefined> {
    const [table, id] = [this.#table, idIn(key)];
    try {
      const wanted = table.entriesOf(target, await table.decode(id, value));
      const { entries } = value as StoredRecord;
      if (wanted.length === entries.length && wanted.every((entry) => entries.includes(entry.key))) return undefined;
      await transact(this.#store, (attempt) => new RecordWriter(table, attempt).reindex(id));
      return undefined;
    } catch (error) {
      // These are not faults of the record.
      if (isKvError(error) || isCollectionError(error, 'CONTENDED') || isCollectionError(error, 'OUTDATED'))
        throw error;
      return `${quote(id)}: ${messageOf(error)}`;
    }
  }
}

function isTransient(error: unknown): boolean {
  return isKvError(error) ? error.retryable : isCollectionError(error, 'CONTENDED');
}
