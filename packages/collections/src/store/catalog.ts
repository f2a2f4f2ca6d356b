/**
 * The catalog is the declaration that all programs of a database share. Each change of it also writes all guards. A
 * transaction checks one guard, and so commits only if it knew the present catalog. There are many guards, because a
 * checked key is held: with one, all writers would take turns.
 */
import type { AtomicChange, Keyspace } from '@kv/client-sdk';
import { CollectionError, isKvError } from '../base/errors.ts';
import { catalogKey, guardKey } from '../format/keys.ts';

export const guardCount = 64;
const format = 1;

export interface IndexShape {
  /** Null if a function computes the values. */
  readonly fields: readonly string[] | null;
  readonly unique: boolean;
  /**
   * It is 0 or 1 for an index with a `source`. Release 0.12.0 ignores `source`, and would take any function of this name
   * for its own. The number makes it see another definition.
   */
  readonly spread: boolean | number;
}

export interface CatalogIndex extends IndexShape {
  /**
   * The version of the collection that added the index, or a higher number if a dropped index had this name. So another
   * index of the same name has other keys.
   */
  readonly since: number;
  /** True once every record has its entry. */
  readonly ready: boolean;
  /** The last version of the collection that found the index ready, and so only had to check it. */
  readonly readyUntil?: number | undefined;
  /**
   * The fields to which the declaring schema gives no value if a record lacks them. It counts only for this version of the
   * collection, because release 0.12.0 copies it when it raises the version.
   */
  readonly optional?: { readonly version: number; readonly fields: readonly string[] } | undefined;
  /** The hash of the index's function, if it took the name of a dropped index without a higher version. */
  readonly source?: string | undefined;
}

export interface CatalogCollection {
  readonly kind: 'collection';
  readonly version: number;
  readonly indexes: Readonly<Record<string, CatalogIndex>>;
  /** Rises with each higher version, and with each new index. */
  readonly revision: number;
  /** True once the entries of all records follow this revision. */
  readonly filled: boolean;
  /** The last `since` of each name whose index was dropped. */
  readonly dropped?: Readonly<Record<string, number>>;
  /** True while entries of dropped indexes may be left. */
  readonly removing?: boolean | undefined;
}

interface CatalogQueue {
  readonly kind: 'queue';
  /** True if the queue has no jobs that release 0.4.0 placed, so each job can be found without a scan. */
  readonly tracked?: boolean;
}

export type CatalogPart = CatalogCollection | CatalogQueue | { readonly kind: 'counters' };
export type CatalogParts = Readonly<Record<string, CatalogPart>>;

interface StoredCatalog {
  readonly format: number;
  /** Rises with each change. It is the value of the guards. */
  readonly revision: number;
  readonly parts: CatalogParts;
}

export interface CatalogState extends StoredCatalog {
  /** The version of the catalog's key, and of all guards. Undefined if there is no catalog yet. */
  readonly version: string | undefined;
}

const empty: CatalogState = { format, revision: 0, parts: {}, version: undefined };

export class Catalog {
  /** The catalog as this program last saw it. */
  state: CatalogState = empty;
  /** The callbacks to run when `load` finds that the catalog has changed. */
  readonly listeners: Set<() => void> = new Set();
  readonly #keyspace: Keyspace;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  /** @throws CollectionError OUTDATED */
  async load(): Promise<CatalogState> {
    const entry = await this.#keyspace.getEntry(catalogKey);
    const state = entry.found ? { ...(entry.value as StoredCatalog), version: entry.version } : empty;
    if (state.format !== format) {
      const found = `the database ${this.#keyspace.name} has a format that this release cannot read`;
      throw new CollectionError('OUTDATED', `${found}: upgrade the program`);
    }
    const isNew = state.version !== this.state.version;
    this.state = state;
    if (isNew) for (const listener of this.listeners) listener();
    return state;
  }

  /** Returns the present catalog. It reads only a guard, unless the catalog has changed. */
  async refresh(guard: number): Promise<CatalogState> {
    const entry = await this.#keyspace.getEntry(guardKey(guard));
    // Compare versions, because a revision can repeat after a restore.
    return entry.found && entry.version === this.state.version ? this.state : await this.load();
  }

  /** Stores the parts. Returns false if the catalog has changed since `before`, or the checked key has another version. */
  changeIf(before: CatalogState, parts: CatalogParts, checked?: { key: string; version: string }): Promise<boolean> {
    return this.#write(before, parts, false, checked && this.#keyspace.atomic().check(checked.key, checked.version));
  }

  /** Stores the parts that `next` returns, if they differ. It is called again after a conflict. */
  async change(next: (parts: CatalogParts) => CatalogParts): Promise<void> {
    for (let failed: CatalogState | undefined; ;) {
      const state = await this.load();
      const parts = next(state.parts);
      if (JSON.stringify(parts) === JSON.stringify(state.parts)) return;
      // After a conflict without a change of the catalog, the guards have other versions: see `follow`.
      if (await this.#write(state, parts, failed === undefined || failed.version !== state.version)) return;
      failed = state;
    }
  }

  /**
   * Catches up after a guard had another version than expected. If the catalog has not changed, its keys were written
   * one by one, as by `kv import`. Writing them again gives them one version.
   */
  async follow(expected: CatalogState): Promise<void> {
    const state = await this.load();
    if (state.version === expected.version) await this.#write(state, state.parts, false);
  }

  /**
   * Returns false if another program has changed the catalog first.
   * @param checksGuards if true, the versions of the guard keys are checked too. A change that loses to another program
   *   then holds no guard key, and so delays no transaction
   */
  async #write(
    before: CatalogState,
    parts: CatalogParts,
    checksGuards: boolean,
    change: AtomicChange = this.#keyspace.atomic(),
  ): Promise<boolean> {
    const stored: StoredCatalog = { format, revision: before.revision + 1, parts };
    change.check(catalogKey, before.version).set(catalogKey, stored, { ttlMs: 0 });
    for (let guard = 0; guard < guardCount; guard += 1) {
      if (checksGuards) change.check(guardKey(guard), before.version);
      change.set(guardKey(guard), stored.revision, { ttlMs: 0 });
    }
    try {
      this.state = { ...stored, version: (await change.commit()).version };
      return true;
    } catch (error) {
      if (isKvError(error, 'CONFLICT')) return false;
      throw error;
    }
  }
}
